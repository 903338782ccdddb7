import { getEventListeners } from 'node:events'

/**
 * Node keeps a signal of `AbortSignal.any` in a global set as long as it has listeners. The clients of a killed process never remove theirs, and through
 * them the whole run would stay in memory. So the listeners of all such signals that `run` has created are removed when it ends.
 */
export async function releasingSignals<T>(run: () => Promise<T>): Promise<T> {
  const before = Object.getOwnPropertyDescriptor(AbortSignal, 'any') as PropertyDescriptor
  const any = AbortSignal.any.bind(AbortSignal)
  const signals: AbortSignal[] = []
  AbortSignal.any = (sources) => {
    const signal = any(sources)
    signals.push(signal)
    return signal
  }
  try {
    return await run()
  } finally {
    Object.defineProperty(AbortSignal, 'any', before)
    for (const signal of signals)
      for (const listener of getEventListeners(signal, 'abort'))
        signal.removeEventListener('abort', listener as () => void)
  }
}
