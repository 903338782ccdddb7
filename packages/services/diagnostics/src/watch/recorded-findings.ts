// What the committed offsets of groups show at one reading, for `doctor` and `group lag`.
import { sum, toChunks } from '@millrace/base'
import { type Admin, findAuthorizationError, type GroupListing } from '@millrace/client'
import type { Finding } from '../finding.ts'
import { diagnoseStopMarks, diagnoseUnsubscribed } from '../judge/stopped-groups.ts'
import type { GroupOffset } from './group-tracker.ts'
import { partialResults } from './refresh-context.ts'
import { isRead, stillRead, type Subscription, subscriptionOf } from './subscriptions.ts'

const GROUPS_PER_REQUEST = 200

export interface RecordedFindings {
  /** The findings, by group. */
  readonly findings: ReadonlyMap<string, Finding>
  /** Why some groups are left out, other than for a missing permission. */
  readonly error: Error | null
}

/** Finds the groups that have a stop mark, or unread records in a topic to which no member subscribes. */
export async function readRecordedFindings(admin: Admin, names?: ReadonlySet<string>): Promise<RecordedFindings> {
  const listed = (await admin.groups.list()).filter(({ groupId }) => names?.has(groupId) ?? true)
  const findings = new Map<string, Finding>()
  let error: Error | null = null
  const refused = (cause: Error): void => {
    if (findAuthorizationError(cause) === null) error ??= cause
  }
  for (const [isShare, ofKind] of Map.groupBy(listed, ({ type }) => type === 'share'))
    for (const chunk of toChunks(ofKind, GROUPS_PER_REQUEST)) {
      const reading = (isShare ? admin.shareGroups : admin.groups).offsetsOfAll(chunk.map(({ groupId }) => groupId))
      const offsets = await partialResults<readonly GroupOffset[]>(reading, refused)
      const subscriptions = await readSubscriptions(admin, chunk)
      for (const [at, group] of chunk.entries()) {
        const finding = await diagnose(admin, group, offsets[at] ?? [], subscriptions.get(group.groupId) ?? null)
        if (finding !== null) findings.set(group.groupId, finding)
      }
    }
  return { findings, error }
}

async function readSubscriptions(
  admin: Admin,
  groups: readonly GroupListing[],
): Promise<ReadonlyMap<string, Subscription>> {
  const ids = groups.filter(({ state }) => state === 'Stable').map(({ groupId }) => groupId)
  if (ids.length === 0) return new Map()
  const found = await partialResults(admin.groups.describe(ids, { subscriptions: true }), () => undefined)
  return new Map(found.filter((group) => group !== null).map((group) => [group.groupId, subscriptionOf(group)]))
}

async function diagnose(
  admin: Admin,
  { groupId: group, state }: GroupListing,
  offsets: readonly GroupOffset[],
  subscription: Subscription,
): Promise<Finding | null> {
  const committed = offsets.filter((offset) => 'metadata' in offset)
  const stop = diagnoseStopMarks({ group, members: state === 'Empty' ? 0 : null }, stillRead(committed, subscription))
  if (stop !== null || offsets.every((offset) => isRead(offset, subscription))) return stop
  const others = (await admin.groups.lag(group)).partitions.filter((partition) => !isRead(partition, subscription))
  const topics = Array.from(
    Map.groupBy(others, ({ topic }) => topic),
    ([topic, partitions]) => ({ topic, unread: sum(partitions.map(({ lag }) => lag ?? 0)) }),
  )
  return diagnoseUnsubscribed(group, topics, committed)
}
