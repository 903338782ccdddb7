import { getOrInsert } from '@millrace/base'

/**
 * The user or client ID of a quota entry. Null denotes the default entry, which applies to every name that has no entry
 * of its own. Undefined means that the field is ignored when matching.
 */
type Part = string | null | undefined

/** The limit that applies to a client, and which clients share it. */
export interface ClientLimit {
  readonly value: number
  /** The user, or null if all users share the limit. */
  readonly user: string | null
  /** The client ID, or null if all client IDs share the limit. */
  readonly clientId: string | null
}

/**
 * The limits of one quota type. The most specific entry applies, in Kafka's order:
 *
 * 1. (user, client ID), (user, default client ID), (user)
 * 2. (default user, client ID), (default user, default client ID), (default user)
 * 3. (client ID), (default client ID). All users share these two limits.
 */
export class ClientLimits {
  private readonly byUser = new Map<Part, Map<Part, number>>()

  get isEmpty(): boolean {
    return this.byUser.size === 0
  }

  set(user: Part, clientId: Part, value: number): void {
    getOrInsert(this.byUser, user, () => new Map<Part, number>()).set(clientId, value)
  }

  /** Whether a quota entry exists for this group of clients. */
  has({ user, clientId }: Pick<ClientLimit, 'user' | 'clientId'>): boolean {
    const partsOf = (name: string | null): readonly Part[] => (name === null ? [undefined] : [name, null])
    return partsOf(user).some((userPart) => partsOf(clientId).some((other) => this.byUser.get(userPart)?.has(other)))
  }

  find(user: string, clientId: string): ClientLimit | null {
    for (const userPart of [user, null, undefined]) {
      const limits = this.byUser.get(userPart)
      if (limits === undefined) continue
      for (const clientPart of [clientId, null, undefined]) {
        const value = limits.get(clientPart)
        if (value === undefined) continue
        return {
          value,
          user: userPart === undefined ? null : user,
          clientId: clientPart === undefined ? null : clientId,
        }
      }
    }
    return null
  }
}
