import type { Api } from '@millrace/protocol'
import type { Role, SimClient } from './client.ts'
import type { WireConnection } from './wire.ts'

/**
 * An operator's request. The response is ignored: the caller inspects the cluster's state to learn whether the request
 * took effect.
 */
export interface AdminRequest {
  /** Sends the request, and calls `ended` when it finishes, with or without a response. */
  send(connection: WireConnection, ended: () => void): void
}

export function adminRequest<Q, R>(api: Api<Q, R>, request: Q): AdminRequest {
  return { send: (connection, ended) => connection.request(api, connection.version(api), request, ended) }
}

const POLL_INTERVAL_US = 300_000

/** Sends an operator's requests, one at a time. */
export class Administrator implements Role {
  private readonly client: SimClient
  private readonly next: () => AdminRequest | null

  constructor(client: SimClient, next: () => AdminRequest | null) {
    this.client = client
    this.next = next
    this.poll()
  }

  wake(): void {
    // Nothing to do: this role runs on its own timer.
  }

  private poll(): void {
    const { client } = this
    const again = (): void => this.poll()
    client.after(POLL_INTERVAL_US, () => {
      const connection = client.connections.to(client.view.anyAddress())
      const request = connection === null ? null : this.next()
      if (connection === null || request === null) again()
      else request.send(connection, again)
    })
  }
}
