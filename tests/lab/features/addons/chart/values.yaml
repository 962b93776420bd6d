image: ""
value: rendered
release: one
