import type { Address, Peers } from '@millrace/base'
import type { VirtualTime } from '@millrace/sim-world'

/** The peers of a controller that nobody connects to: it probes the addresses of brokers, and the test decides what each probe finds. */
export class Dials implements Peers {
  /** By host and port; `alive` if absent. */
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
