//! The tests of the test servers. They are one program, because each further program must be compiled and linked.

mod bed;
mod faults;
mod image;
mod log;
mod registry;
mod signing;
mod store;
mod tsa;
