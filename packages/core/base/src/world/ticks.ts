// Timers that do not expire merely because the process was paused. They count ticks instead of reading the clock, and a
// tick counts only once however late it is. A plain timeout has this problem:
//
// 1. A broker sends a request, and sets a timeout of 2 s.
// 2. Its process is paused for 10 s. The response arrives in time, and waits in the socket.
// 3. The process resumes. Timers run before input is read, so the broker gives up on a healthy peer.
//
// If the timeout is eight ticks of 250 ms instead, the pause uses up only one tick, and the response is read during the
// other seven.
import type { Timer, Timers } from './world.ts'

/**
 * Calls `run` at every tick until the timer is cancelled. `run` may cancel the timer itself. Ticks missed during a
 * process pause are dropped.
 */
export function everyTick(timers: Timers, tickUs: number, run: () => void): Timer {
  const tick = (): void => {
    timer = timers.after(tickUs, tick)
    run()
  }
  let timer = timers.after(tickUs, tick)
  return { cancel: () => timer.cancel() }
}

/** Calls `run` once after `delayUs`. A process pause counts as at most one tick of the delay. */
export function afterTicks(
  timers: Timers,
  { delayUs, tickUs = 250_000 }: { readonly delayUs: number; readonly tickUs?: number },
  run: () => void,
): Timer {
  const wait = (leftUs: number): Timer =>
    leftUs <= tickUs ? timers.after(leftUs, run) : timers.after(tickUs, () => void (timer = wait(leftUs - tickUs)))
  let timer = wait(delayUs)
  return { cancel: () => timer.cancel() }
}
