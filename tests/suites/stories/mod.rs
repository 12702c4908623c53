//! Plays the stories with clicks: a user with Chromium on a host of the lab uses the virtual address of a
//! real cluster. Needs root.

mod person;
mod scene;
mod story_a;
mod story_b;
mod story_c;
