import { LIMITS } from '@millrace/base'
import { ClientTraffic } from './counts.ts'

/**
 * Tracks the traffic of the busiest clients. The counters of quieter clients are merged into one aggregate. If a merged
 * client becomes active again, it gets new counters that start from zero.
 */
export class ClientTable {
  /** The traffic, keyed by user and then by client id. */
  private readonly users = new Map<string, Map<string, ClientTraffic>>()
  private readonly others = new ClientTraffic('', '')
  private size = 0

  find(user: string, clientId: string): ClientTraffic {
    const known = this.users.get(user)?.get(clientId)
    if (known !== undefined) return known
    if (this.size >= LIMITS.trafficClients) this.mergeQuietest()
    const client = new ClientTraffic(user, clientId)
    const own = this.users.get(user)
    if (own === undefined) this.users.set(user, new Map([[clientId, client]]))
    else own.set(clientId, client)
    this.size++
    return client
  }

  *all(): Iterable<ClientTraffic> {
    for (const clients of this.users.values()) yield* clients.values()
    if (this.others.activity > 0) yield this.others
  }

  private mergeQuietest(): void {
    const all = Array.from(this.users.values(), (clients) => [...clients.values()]).flat()
    all.sort((one, other) => one.activity - other.activity)
    const quietest = all.slice(0, Math.ceil(all.length / 4))
    for (const quiet of quietest) {
      this.others.merge(quiet)
      const clients = this.users.get(quiet.user) as Map<string, ClientTraffic>
      clients.delete(quiet.clientId)
      if (clients.size === 0) this.users.delete(quiet.user)
    }
    this.others.activity = 1
    this.size -= quietest.length
    // Decay the activity, so that clients that were busy long ago make room for clients that are busy now.
    for (const client of all) client.activity /= 2
  }
}
