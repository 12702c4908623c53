//! Gives an enum the stable names that the protocols, the APIs and the command line use.

macro_rules! names {
    ($type:ident { $($variant:pat => $name:literal,)* }) => {
        impl $type {
            /// The stable name.
            #[must_use]
            pub const fn as_str(&self) -> &'static str {
                match self {
                    $($variant => $name,)*
                }
            }
        }

        impl std::fmt::Display for $type {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.pad(self.as_str())
            }
        }
    };
}

pub(crate) use names;
