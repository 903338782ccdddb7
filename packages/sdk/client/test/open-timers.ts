import { PROCESS } from '../src/process-world.ts'
import type { ClientTimer, ClientWorld } from '../src/world.ts'

/** Wraps the real `ClientWorld` to track the timers that have neither fired nor been cancelled. */
export function watchedWorld(): ClientWorld & { readonly timers: ReadonlySet<ClientTimer> } {
  const timers = new Set<ClientTimer>()
  const watched = (set: (ended: () => void) => ClientTimer): ClientTimer => {
    const real = set(() => timers.delete(timer))
    const timer: ClientTimer = {
      cancel: () => {
        timers.delete(timer)
        real.cancel()
      },
      unref: () => {
        real.unref()
        return timer
      },
    }
    timers.add(timer)
    return timer
  }
  const once = (run: () => void, ended: () => void) => (): void => {
    ended()
    run()
  }
  return {
    ...PROCESS,
    timers,
    after: (ms, run) => watched((ended) => PROCESS.after(ms, once(run, ended))),
    every: (ms, run) => watched(() => PROCESS.every(ms, run)),
    afterReading: (run) => watched((ended) => PROCESS.afterReading(once(run, ended))),
  }
}
