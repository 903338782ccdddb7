import { afterPendingIo, type ClientTimer, type ClientWorld } from '../world.ts'

/** The longest throttle time that is honored. A broker can ask for days, but Millrace resumes after this time. */
const MAX_THROTTLE_MS = 300_000

/**
 * Tracks how long a broker has muted a connection because of a quota (KIP-219). A request must not time out meanwhile:
 * the broker would still execute it later, in addition to its retry.
 */
export class Throttle {
  /** When the broker reads from the connection again, on the client's clock. */
  endsAt = Number.NEGATIVE_INFINITY
  private readonly world: ClientWorld

  constructor(world: ClientWorld) {
    this.world = world
  }

  /** Takes the throttle time from a response, or from a promise of one. */
  observe(response: unknown): void {
    if (response instanceof Promise) return void response.then((value) => this.observe(value)).catch(() => undefined)
    const { throttleTimeMs = 0 } = response as { readonly throttleTimeMs?: number }
    if (throttleTimeMs > 0)
      this.endsAt = Math.max(this.endsAt, this.world.now() + Math.min(throttleTimeMs, MAX_THROTTLE_MS))
  }

  /** Calls `expired` once `timeoutMs` have passed both since this call and since the end of the throttle time. */
  timeout(timeoutMs: number, expired: () => void): Pick<ClientTimer, 'cancel'> {
    const check = (): void => {
      if (timer === null) return
      const leftMs = this.endsAt + timeoutMs - this.world.now()
      if (leftMs > 0) timer = afterPendingIo(this.world, leftMs, check)
      else expired()
    }
    let timer: ClientTimer | null = afterPendingIo(this.world, timeoutMs, check)
    return {
      cancel: () => {
        timer?.cancel()
        timer = null
      },
    }
  }
}
