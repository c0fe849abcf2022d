//! Tests the rules of the repository: its dependencies, its style, its reports and its CI stages.

mod architecture;
mod production;
mod reports;
mod stages;
mod tidy;
