/**
 * Forwards batches, and yields an empty batch whenever nothing arrives within `waitMs()`. If `waitMs()` returns null,
 * there is no timeout.
 */
export async function* withTicks<Item>(
  batches: AsyncGenerator<readonly Item[], void, void>,
  waitMs: () => number | null,
): AsyncGenerator<readonly Item[], void, void> {
  let arrival: PromiseSettledResult<IteratorResult<readonly Item[], void>> | undefined
  let wake = (): void => undefined
  // Attach one listener per batch. A `Promise.race` on every tick would accumulate listeners while the server is idle.
  const pull = async (): Promise<void> => {
    ;[arrival] = await Promise.allSettled([batches.next()])
    wake()
  }
  const next = async (): Promise<typeof arrival> => {
    const ms = waitMs()
    let timer: NodeJS.Timeout | undefined
    if (arrival === undefined)
      await new Promise<void>((resolve) => {
        wake = resolve
        if (ms !== null) timer = setTimeout(resolve, ms)
      })
    clearTimeout(timer)
    return arrival
  }
  try {
    for (;;) {
      arrival = undefined
      void pull()
      let result = await next()
      for (; result === undefined; result = await next()) yield []
      if (result.status === 'rejected') throw result.reason
      if (result.value.done === true) return
      yield result.value.value
    }
  } finally {
    // Do not await this: it waits for the pending batch, which settles only when the connection closes.
    batches.return().catch(() => undefined)
  }
}
