from collections.abc import Callable, Coroutine, Mapping
from functools import wraps
from typing import Any, NoReturn, ParamSpec, Self, TypeVar

from ._agent import Agent

P = ParamSpec("P")
T = TypeVar("T")


class AsyncAgent:
    """An `Agent` whose calls are awaited. A call that has started runs to its end, even if it is cancelled."""

    def __init__(self, agent: Agent) -> None:
        from concurrent.futures import ThreadPoolExecutor

        # One thread keeps the calls in order.
        self._worker = ThreadPoolExecutor(1, "licraft")
        self.count, self.status, self.due = agent.count, agent.status, agent.due
        self.available = self._awaitable(agent.available)
        self.register = self._awaitable(agent.register)
        self.request = self._awaitable(agent.request)
        self.queue = self._awaitable(agent.queue)
        self.borrow = self._awaitable(agent.borrow)
        self.return_seats = self._awaitable(agent.return_seats)
        self.renew_key = self._awaitable(agent.renew_key)
        self.deregister = self._awaitable(agent.deregister)
        self.measure = self._awaitable(agent.measure)
        self.report = self._awaitable(agent.report)
        self.maintain = self._awaitable(agent.maintain)
        self.export_register = self._awaitable(agent.export_register)
        self.export_borrow = self._awaitable(agent.export_borrow)
        self.export_renew_id = self._awaitable(agent.export_renew_id)
        self.export_deregister = self._awaitable(agent.export_deregister)
        self.export_report = self._awaitable(agent.export_report)
        self.import_answer = self._awaitable(agent.import_answer)
        self.close = self._awaitable(agent.close)
        self._agent = agent
        self._maintain_and_log = self._awaitable(agent._maintain_and_log)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def wait(self, licenses: Mapping[str, int], seconds: float) -> None:
        """As `Agent.wait`. If it is cancelled, the product leaves the queue before its next call."""
        import asyncio

        before, pauses = self._agent._part_held(licenses), self._agent._waiting(licenses, seconds)
        step = self._awaitable(lambda: next(pauses, None))
        try:
            while (pause := await step()) is not None:
                await asyncio.sleep(pause)
        except asyncio.CancelledError:
            self._worker.submit(self._agent._leave, before)
            raise

    async def run(self) -> NoReturn:
        """Does all that is due until its task is cancelled. Failures are logged, and tried again."""
        import asyncio

        while True:
            await asyncio.sleep(min(self.due(), 1))
            await self._maintain_and_log()

    def _awaitable(self, method: Callable[P, T]) -> Callable[P, Coroutine[Any, Any, T]]:
        @wraps(method)
        async def call(*args: P.args, **named: P.kwargs) -> T:
            import asyncio

            return await asyncio.wrap_future(self._worker.submit(method, *args, **named))

        return call
