//! The present configuration. A set-up changes the node's name and role while the node runs, and running parts may
//! still use references to the earlier configuration.

use config::Config;
use std::ops::Deref;
use std::sync::OnceLock;

/// A configuration, or its successor.
pub struct InForce {
    config: Config,
    next: OnceLock<Box<Self>>,
}

impl From<Config> for InForce {
    fn from(config: Config) -> Self {
        Self { config, next: OnceLock::new() }
    }
}

impl Deref for InForce {
    type Target = Config;

    fn deref(&self) -> &Config {
        self.next.get().map_or(&self.config, |next| next)
    }
}

impl InForce {
    /// Replaces the present configuration with `config`.
    pub(super) fn follow(&self, config: Config) {
        let mut newest = self;
        while let Some(next) = newest.next.get() {
            newest = next;
        }
        if newest.config != config {
            newest.next.get_or_init(|| Box::new(config.into()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use config::NodeRole;

    #[test]
    fn the_newest_set_up_is_used_and_earlier_ones_can_still_be_read() {
        let first = Config::parse("address = \"10.0.0.5\"\n").unwrap();
        let config = InForce::from(first.clone());
        let before: &Config = &config;
        for (name, role) in [("witness", NodeRole::Witness), ("secondary-node", NodeRole::Data)] {
            config.follow(first.set_up(name, role).unwrap());
            assert_eq!((config.name.as_str(), config.role), (name, role));
        }
        assert_eq!(before, &first);
    }
}
