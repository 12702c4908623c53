package licraft;

/** The time for which a connection has waited for the other side. It pauses for the work of this JVM. */
final class Stopwatch {
    private long begun = SystemClocks.awake();
    private long pausedAt = State.NEVER;

    synchronized void restart() {
        begun = SystemClocks.awake();
        pausedAt = State.NEVER;
    }

    synchronized void pause() {
        if (!isPaused()) pausedAt = SystemClocks.awake();
    }

    synchronized void resume() {
        if (isPaused()) begun += SystemClocks.awake() - pausedAt;
        pausedAt = State.NEVER;
    }

    synchronized boolean isPaused() {
        return pausedAt != State.NEVER;
    }

    synchronized long elapsed() {
        return Math.min(pausedAt, SystemClocks.awake()) - begun;
    }
}
