/** Passes batches on, and adds an empty one whenever none has come within `waitMs()`. With null it waits for any time. */
export async function* withTicks<Item>(
  batches: AsyncGenerator<readonly Item[], void, void>,
  waitMs: () => number | null,
): AsyncGenerator<readonly Item[], void, void> {
  let arrival: PromiseSettledResult<IteratorResult<readonly Item[], void>> | undefined
  let wake = (): void => undefined
  // One listener for each batch: a race for each tick would pile up on a server that is idle.
  const ask = async (): Promise<void> => {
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
      void ask()
      let result = await next()
      for (; result === undefined; result = await next()) yield []
      if (result.status === 'rejected') throw result.reason
      if (result.value.done === true) return
      yield result.value.value
    }
  } finally {
    // This would wait for a batch that was asked for. That ends with its connection.
    batches.return().catch(() => undefined)
  }
}
