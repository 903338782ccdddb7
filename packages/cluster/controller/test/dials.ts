import type { Address, Lane, PeerHandler, Peers, PeerStream } from '@millrace/base'
import { Hello } from '@millrace/rpc'
import type { VirtualTime } from '@millrace/sim-world'

/**
 * A fake network for the controller's liveness probes. The test sets each probe's result, and there are no incoming
 * connections.
 */
export class Dials implements Peers {
  /** The probe result for each `host:port`. Defaults to `alive`. */
  readonly answers = new Map<string, 'refused' | 'alive' | 'unknown'>()
  /** The hello with which the node at each `host:port` answers a stream. Streams to other addresses break. */
  readonly hellos = new Map<string, Partial<Hello>>()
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

  open(to: Address, _lane: Lane, _hello: Uint8Array, handler: PeerHandler): PeerStream {
    const hello = this.hellos.get(this.key(to))
    this.time.after(1000, () =>
      hello === undefined
        ? handler.closed('broken', 'connection refused')
        : handler.opened(Hello.encode({ ...Hello.fallback, ...hello })),
    )
    return { send: () => true, sendParts: () => true, queuedBytes: 0, close: () => {} }
  }

  probe(to: Address, done: (seen: 'refused' | 'alive' | 'unknown') => void): void {
    this.asked.push(this.key(to))
    this.time.after(1000, () => done(this.answers.get(this.key(to)) ?? 'alive'))
  }
}
