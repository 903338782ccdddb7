import { getOrInsert } from '@millrace/base'

/** A name; null: the default, for every name without an entry of its own; undefined: the entry does not depend on it. */
type Part = string | null | undefined

/** The limit of one client, and who shares it. */
export interface ClientLimit {
  readonly value: number
  /** Null: the limit is shared by all users. */
  readonly user: string | null
  /** Null: the limit is shared by all client ids. */
  readonly clientId: string | null
}

/**
 * One kind of quota for users, client ids and pairs of both. The most specific entry applies, in Kafka's order: the user
 * with the client id, the user with the default client id, the user; then the same for the default user; then the
 * client id and the default client id for all users together.
 */
export class ClientLimits {
  private readonly byUser = new Map<Part, Map<Part, number>>()

  get isEmpty(): boolean {
    return this.byUser.size === 0
  }

  set(user: Part, clientId: Part, value: number): void {
    getOrInsert(this.byUser, user, () => new Map<Part, number>()).set(clientId, value)
  }

  /** Whether an entry exists that these clients share. */
  has({ user, clientId }: Pick<ClientLimit, 'user' | 'clientId'>): boolean {
    const partsOf = (name: string | null): readonly Part[] => (name === null ? [undefined] : [name, null])
    return partsOf(user).some((one) => partsOf(clientId).some((other) => this.byUser.get(one)?.has(other)))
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
