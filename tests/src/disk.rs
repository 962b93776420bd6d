//! Power-loss and disk fault injection for processes under test.
//!
//! - [`PowerSupply`] cuts the power to one or more disks at the same instant.
//! - [`Cut`] selects how much unsynced data survives.
//! - [`Fault`] describes other disk faults.
//! - [`Load`] runs the `storage_load` binary on such a disk.
//! - [`SeededRng`] is a seeded random number generator.
//!
//! The faults are implemented by `powerloss.c`, which is preloaded into the process.

mod fault;
mod load;
mod power_supply;
mod rebuild;
mod rng;

pub use fault::Fault;
pub use load::{Load, Setup, serial_in};
pub use power_supply::{PowerSupply, Variable};
pub use rebuild::{Cut, copy_tree};
pub use rng::SeededRng;
