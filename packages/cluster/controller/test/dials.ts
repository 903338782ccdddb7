import type { Address, Peers } from '@millrace/base'
import type { VirtualTime } from '@millrace/sim-world'

/**
 * A fake network for the controller's liveness probes. The test sets each probe's result, and there are no incoming
 * connections.
 */
export class Dials implements Peers {
  /** The probe result for each `host:port`. Defaults to `alive`. */
  readonly answers = new Map<string, 'refused' | 'alive' | 'unknown'>()
  readonly asked: string[] = []
  private readonly time: VirtualTime

  constructor(time: VirtualTime) {
    this.time = time
  }

  key({ host, port }: Address): string {
    return `${host}:${port}`
  }

  listen(): never {
    throw new Error('the server listens for the controller')
  }

  open(): never {
    throw new Error('brokers open the streams to controllers')
  }

  probe(to: Address, done: (seen: 'refused' | 'alive' | 'unknown') => void): void {
    this.asked.push(this.key(to))
    this.time.after(1000, () => done(this.answers.get(this.key(to)) ?? 'alive'))
  }
}
