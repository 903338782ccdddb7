import type { ClientWorld } from '../world.ts'

const INTERVAL_MS = 30_000
const MAX_SUBJECTS = 1_000

/** Emits a recurring warning at once, and then at most every 30 s for each code and subject. */
export class RateLimitedLog {
  private readonly world: Pick<ClientWorld, 'now' | 'warn'>
  /** The last warning of each code and subject, oldest first. */
  private readonly last = new Map<string, { readonly atMs: number; omitted: number }>()

  constructor(world: Pick<ClientWorld, 'now' | 'warn'>) {
    this.world = world
  }

  /** Warns about a subject such as `group billing`. `describe` gets the number of warnings omitted since the last. */
  warn(code: string, subject: string, describe: (omitted: number) => string): void {
    const key = `${code} ${subject}`
    const atMs = this.world.now()
    const last = this.last.get(key)
    if (last !== undefined && atMs - last.atMs < INTERVAL_MS) return void last.omitted++
    this.last.delete(key)
    this.last.set(key, { atMs, omitted: 0 })
    if (this.last.size > MAX_SUBJECTS) this.last.delete(this.last.keys().next().value as string)
    this.world.warn(code, `${subject}: ${describe(last?.omitted ?? 0)}`)
  }
}
