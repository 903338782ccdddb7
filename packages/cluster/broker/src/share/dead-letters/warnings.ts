import type { World } from '@millrace/base'

const INTERVAL_US = 60_000_000

/** Logs each warning at most once a minute for each group, because failed dead letters are retried all the time. */
export class RateLimitedWarnings {
  private readonly world: Pick<World, 'clock' | 'log'>
  private readonly logged = new Set<string>()
  private sinceUs = -Infinity

  constructor(world: Pick<World, 'clock' | 'log'>) {
    this.world = world
  }

  warn(fields: { readonly group: string } & Readonly<Record<string, unknown>>, message: string): void {
    const nowUs = this.world.clock.monotonicUs()
    if (nowUs - this.sinceUs >= INTERVAL_US) {
      this.logged.clear()
      this.sinceUs = nowUs
    }
    const key = `${message} ${fields.group}`
    if (this.logged.has(key)) return
    this.logged.add(key)
    this.world.log.warn(fields, message)
  }
}
