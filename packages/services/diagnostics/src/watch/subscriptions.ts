import type { Admin, GroupDescription } from '@millrace/client'

/**
 * The topics that a group reads now, or null if that is unknown, as without members or during a rebalance. A group
 * keeps its offsets of other topics until they expire, but what is unread there does not count as its lag.
 */
export type Subscription = ReadonlySet<string> | null

/** Returns the subscription of a group that was described with `subscriptions`. */
export function subscriptionOf({ state, members }: GroupDescription): Subscription {
  // A member that subscribes by a regular expression may name no topic, so its assignment counts too.
  const topics = members.map(({ subscription = [], assignment }) => [
    ...subscription,
    ...assignment.map(({ topic }) => topic),
  ])
  const isKnown = state === 'Stable' && topics.length > 0 && topics.every((own) => own.length > 0)
  return isKnown ? new Set(topics.flat()) : null
}

export async function readSubscription(admin: Admin, group: string): Promise<Subscription> {
  const [found] = await admin.groups.describe([group], { subscriptions: true }).catch(() => [])
  return found ? subscriptionOf(found) : null
}

/** Whether a group reads a topic, as far as is known. */
export function isRead({ topic }: { readonly topic: string }, subscription: Subscription): boolean {
  return subscription?.has(topic) ?? true
}

/** Leaves out the partitions of topics that a group is known not to read. */
export function stillRead<T extends { readonly topic: string }>(
  partitions: readonly T[],
  subscription: Subscription,
): readonly T[] {
  return subscription === null ? partitions : partitions.filter(({ topic }) => subscription.has(topic))
}
