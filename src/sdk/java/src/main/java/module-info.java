/** The product side of licraft. Start with {@link licraft.Agent}. */
module licraft {
    exports licraft;
}
