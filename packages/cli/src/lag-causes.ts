// Finds out why groups lag, for `doctor` and `group lag`.
import { namedCommand, partitionKey, pluralize, sum } from '@millrace/base'
import type { Client } from '@millrace/client'
import {
  type CheckResult,
  chooseFinding,
  diagnoseStop,
  findSkew,
  type GroupLag,
  type GroupSummary,
  groupPath,
  hasFinished,
  rankFindings,
  readRecordedFindings,
  readSubscription,
  stillRead,
  toResults,
  MIN_SKEWED_LAG,
  type NodeGroups,
  skewText,
} from '@millrace/diagnostics'
import { getJson, type HttpEndpoint } from './http-endpoints.ts'

/** `doctor` explains this many groups, and counts the others. */
const MAX_EXPLAINED = 10
/** A running group whose status is OK is examined once its first unread record is this old. */
const BEHIND_SECONDS = 60

interface CoordinatedGroup extends GroupSummary {
  readonly coordinator: HttpEndpoint
}

/** Whether a hot key could explain the lag. A share group divides a partition's records, whatever their keys. */
export function mayBeSkewed({ type, members, maxLag }: GroupSummary): boolean {
  return type !== 'share' && members > 0 && (maxLag ?? 0) >= MIN_SKEWED_LAG
}

/** Reports the groups that have stopped or are stuck, with the cause. Hot keys are named only with `readsKeys`. */
export async function checkGroups(
  client: Client,
  nodes: readonly HttpEndpoint[],
  { readsKeys }: { readonly readsKeys: boolean },
): Promise<readonly CheckResult[]> {
  const endpoints = nodes.filter(({ url }) => url !== null)
  const { findings, error } = await readRecordedFindings(client.admin)
  if (endpoints.length === 0 && findings.size === 0 && error === null) return []
  const responses = await Promise.allSettled(endpoints.map(listGroups))
  const summaries = responses.flatMap(groupsOf)
  const recorded = new Map(findings)
  for (const summary of summaries) {
    const found = findings.get(summary.group)
    if (found) recorded.set(summary.group, chooseFinding(found, diagnoseStop(summary, Date.now())) ?? found)
  }
  const suspects = summaries
    .filter(({ group }) => recorded.get(group)?.kind !== 'group-failed')
    .filter((group) => isStuck(group) || (mayBeSkewed(group) && (group.maxLagSeconds ?? 0) >= BEHIND_SECONDS))
    .toSorted((a, b) => urgency(b) - urgency(a) || (b.stop?.since ?? '').localeCompare(a.stop?.since ?? ''))
  const stopped = toResults('groups', rankFindings([...recorded.values()]).slice(0, MAX_EXPLAINED))
  const explained = suspects
    .slice(0, MAX_EXPLAINED - stopped.length)
    .map((group) => explain(client, group, { readsKeys }))
  const results = [...stopped, ...(await Promise.all(explained)).flat()]
  const more = recorded.size + suspects.length - MAX_EXPLAINED
  if (more > 0)
    results.push(
      warning(`${pluralize(more, 'more group is', 'more groups are')} behind.`, 'List them: millrace group lag'),
    )
  const failure = error ?? (responses.find((response) => response.status === 'rejected')?.reason as Error | undefined)
  if (failure) results.push(warning(`Not checked: ${failure.message}`, 'For details: millrace group lag'))
  if (responses.some((response) => response.status === 'fulfilled' && !response.value.isComplete))
    results.push(
      warning('Some groups were not checked, because a broker lacks the memory.', 'For details: millrace group lag'),
    )
  if (results.length === 0) results.push(...(await checkUnknownLag(client, summaries)))
  if (results.length > 0) return results
  return [{ check: 'groups', severity: 'ok', message: 'No group has stopped or is stuck.', fix: null }]
}

function groupsOf(
  response: PromiseSettledResult<{ readonly groups: readonly CoordinatedGroup[] }>,
): readonly CoordinatedGroup[] {
  return response.status === 'fulfilled' ? response.value.groups : []
}

/** A coordinator reports a partition without a leader as OK, although it cannot know the lag there. */
async function checkUnknownLag({ admin }: Client, groups: readonly GroupSummary[]): Promise<readonly CheckResult[]> {
  const offline = new Set(
    (await admin.listTopics()).flatMap(({ name: topic, partitions }) =>
      partitions.filter(({ leader }) => leader < 0).map(({ partition }) => partitionKey({ topic, partition })),
    ),
  )
  if (offline.size === 0) return []
  const idsOf = (isShare: boolean): readonly string[] =>
    groups.filter(({ type }) => (type === 'share') === isShare).map(({ group }) => group)
  const offsets = await Promise.all([
    admin.groups.offsetsOfAll(idsOf(false)),
    admin.shareGroups.offsetsOfAll(idsOf(true)),
  ])
  const count = offsets.flat().filter((own) => own.some((offset) => offline.has(partitionKey(offset)))).length
  const message = `The lag of ${pluralize(count, 'group')} is unknown, because a partition has no leader.`
  return count === 0 ? [] : [warning(message, 'For details: millrace group lag')]
}

async function listGroups(
  coordinator: HttpEndpoint,
): Promise<{ readonly groups: readonly CoordinatedGroup[]; readonly isComplete: boolean }> {
  const { groups, unmonitored = 0, unloadedPartitions = 0 } = await getJson<NodeGroups>(coordinator, '/groups')
  return {
    groups: groups.map((group) => ({ ...group, coordinator })),
    isComplete: unmonitored + unloadedPartitions === 0,
  }
}

function isStuck(group: GroupSummary): boolean {
  return (group.status === 'STOP' || group.status === 'STALL') && !hasFinished(group)
}

/** Failures come first, and groups that may simply be retired come last. */
function urgency({ stop, members }: GroupSummary): number {
  return stop?.failure ? 2 : Math.min(1, members)
}

async function explain(
  client: Client,
  summary: CoordinatedGroup,
  { readsKeys }: { readonly readsKeys: boolean },
): Promise<readonly CheckResult[]> {
  const { group, coordinator } = summary
  const subscription = summary.members === 0 ? null : await readSubscription(client.admin, group)
  const stop = diagnoseStop(summary, Date.now())
  const topic = stop?.subject?.topic
  if (stop !== null && (topic === undefined || subscription?.has(topic) !== false)) return toResults('groups', [stop])
  const partitions = stillRead((await getJson<GroupLag>(coordinator, groupPath(group))).partitions, subscription)
  if (isStuck(summary) && partitions.some(({ status }) => status === 'STOP' || status === 'STALL')) {
    const unread = sum(partitions.map(({ lag }) => lag ?? 0))
    const message = `Group ${group} makes no progress in a partition, and ${pluralize(unread, 'record is', 'records are')} unread.`
    return [warning(message, `Find the partition and its member: ${namedCommand('group lag', group)}`)]
  }
  const skew = await findSkew(readsKeys ? client : null, partitions)
  const fix =
    'More members do not help. Spread the records over more keys, or speed up the member that has this partition.'
  return skew === null ? [] : [warning(`Group ${group} is behind. ${skewText(skew)}`, fix)]
}

function warning(message: string, fix: string): CheckResult {
  return { check: 'groups', severity: 'warning', message, fix }
}
