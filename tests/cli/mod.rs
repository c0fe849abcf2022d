//! Tests the help, the input and the signal handling of `dynamo`, and the subcommands that need no
//! cluster.

mod cluster_tables;
mod first_hour;
mod help;
mod odd_input;
mod parsers;
mod pbs;
mod report;
mod ring;
mod signals;
mod simulate;
mod typed_text;
