import { fromCallback, type Timer, type Timers } from '@millrace/base'
import type { Step } from '../disk/flow.ts'

const POLL_US = 100_000

/**
 * Waits for a step whose callback is dropped when its log closes or its directory fails. Meanwhile it calls `check`
 * repeatedly, and gives up if that throws.
 */
export async function watchedStep(timers: Timers, step: Step, check: () => void): Promise<void> {
  const ended = fromCallback<void>(step).then(() => true)
  for (;;) {
    let timer: Timer | undefined
    const polled = new Promise<boolean>((resolve) => (timer = timers.after(POLL_US, () => resolve(false))))
    if (await Promise.race([ended, polled]).finally(() => timer?.cancel())) return
    check()
  }
}
