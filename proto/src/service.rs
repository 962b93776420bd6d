//! Implements gRPC services without the compile time of `#[async_trait]`.

use std::pin::Pin;

/// The future of one RPC.
pub type RpcFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Implements a generated service trait, in place of `#[tonic::async_trait]`.
///
/// The `impl` needs one line of documentation, without which rustfmt would skip it. Associated types
/// must come first, the signatures cannot name `Self`, and one method calls another through the trait's
/// name.
///
/// The generated traits' methods have lifetime bounds. Under such a bound, rustc does not cache its
/// proofs of `Send` and `Sync`, and repeats them for every type that a future holds
/// (rust-lang/rust#87012). That took half of the server's compile time. This macro builds each future in
/// a method without bounds, to which the service's method forwards.
#[macro_export]
macro_rules! impl_service {
    (
        #[doc = $doc:literal]
        impl $(<$parameter:ident: $bound:ident>)? $service:ident for $server:ty {
            $(type $name:ident = $value:ty;)*
            $(async fn $method:ident(&$this:ident, $argument:tt: $request:ty $(,)?) -> $output:ty $body:block)*
        }
    ) => {
        const _: () = {
            trait WithoutBounds {
                $(fn $method(&self, request: $request) -> $crate::RpcFuture<'_, $output>;)*
            }

            impl $(<$parameter: $bound>)? WithoutBounds for $server {
                $(fn $method(&$this, $argument: $request) -> $crate::RpcFuture<'_, $output> {
                    Box::pin(async move {
                        let output: $output = $body;
                        output
                    })
                })*
            }

            #[doc = $doc]
            impl $(<$parameter: $bound>)? $service for $server {
                $(type $name = $value;)*

                $(fn $method<'this, 'future>(&'this self, request: $request) -> $crate::RpcFuture<'future, $output>
                where
                    'this: 'future,
                    Self: 'future,
                {
                    <Self as WithoutBounds>::$method(self, request)
                })*
            }
        };
    };
}
