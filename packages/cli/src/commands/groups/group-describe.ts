import {
  formatAddress,
  MillraceError,
  partitionKey,
  RESTORE_OFFSET_GAP,
  restoreCount,
  withoutRestoreGaps,
} from '@millrace/base'
import type { Admin, Client, CommittedOffset, GroupDescription, GroupMember, TopicPartition } from '@millrace/client'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { print, printError, printJson, displayName } from '../../output.ts'
import { type Column, kafkaLines } from '../../tables.ts'
import { isConsumerGroup } from './group.ts'

interface DescribeOptions extends ClusterOptions {
  readonly all?: boolean
  readonly members?: boolean
  readonly state?: boolean
  readonly verbose?: boolean
}

/**
 * Describes groups. The options select one view: offsets and lag, members, or state. `--json` includes all three. If a
 * group does not exist, the command shows the other groups and then fails.
 */
export async function describeGroups(names: readonly string[], options: DescribeOptions): Promise<void> {
  if (names.length === 0 && options.all !== true)
    throw new UsageError('No group was given.', 'Specify group names (see millrace group list), or use --all.')
  if (names.length > 0 && options.all === true)
    throw new UsageError('--all cannot be combined with group names.', 'Use one of them.')
  if (options.members === true && options.state === true)
    throw new UsageError('--members and --state cannot be combined.', 'Use one of them, or --json, which shows both.')
  await withClient(options, async (client) => {
    const { groups } = client.admin
    const wanted =
      options.all === true ? (await groups.list()).filter(isConsumerGroup).map(({ groupId }) => groupId) : names
    const described = await groups.describe([...new Set(wanted)].toSorted())
    for (const group of described) if (group.state !== 'Dead') await show(client, group, options)
    const missing = described.filter(({ state }) => state === 'Dead').map(({ groupId }) => groupId)
    if (missing.length === 0 || options.all === true) return
    throw new MillraceError('REQUEST_REFUSED', `There is no group ${missing.map(displayName).join(', ')}.`, {
      fix: 'List the groups: millrace group list.',
    })
  })
}

async function show(client: Client, group: GroupDescription, options: DescribeOptions): Promise<void> {
  if (options.json === true) return printJson(asJson(group, await offsetRows(client, group)))
  const verbose = options.verbose === true
  if (options.members === true) return printGroup(group, memberLines(group, verbose))
  if (options.state === true) return printGroup(group, stateLines(group, verbose))
  const rows = await offsetRows(client, group)
  printGroup(group, rows.length === 0 ? [] : offsetLines(group, rows, verbose))
}

const REBALANCING = new Set(['PreparingRebalance', 'CompletingRebalance', 'Assigning', 'Reconciling'])

function printGroup({ groupId, state, type }: GroupDescription, lines: readonly string[]): void {
  if (state === 'Empty')
    printError(`\n${type === 'share' ? 'Share' : 'Consumer'} group '${displayName(groupId)}' has no active members.\n`)
  if (REBALANCING.has(state)) printError(`\nWarning: Consumer group '${displayName(groupId)}' is rebalancing.\n`)
  if (lines.length > 0) print(`\n${lines.join('\n')}\n`)
}

interface OffsetRow extends TopicPartition {
  readonly committed: (Omit<CommittedOffset, 'metadata'> & { readonly metadata?: string }) | null
  /** The log end offset, or null if the partition was deleted or has no leader. */
  readonly logEnd: number | null
  readonly lag: number | null
  readonly member: GroupMember | null
}

/**
 * Returns one row per partition. Assigned partitions come first, grouped by member, with the largest assignment first.
 * Unassigned partitions that have a committed offset follow.
 */
async function offsetRows({ admin }: Client, group: GroupDescription): Promise<readonly OffsetRow[]> {
  if (group.type === 'share') return shareOffsetRows(admin, group.groupId)
  const committed = new Map((await admin.groups.offsets(group.groupId)).map((offset) => [partitionKey(offset), offset]))
  const held = group.members
    .toSorted((a, b) => b.assignment.length - a.assignment.length)
    .flatMap((member) => member.assignment.map((topicPartition) => ({ ...topicPartition, member })))
  const taken = new Set(held.map(partitionKey))
  const free = [...committed.values()]
    .filter((offset) => !taken.has(partitionKey(offset)))
    .map(({ topic, partition }) => ({ topic, partition, member: null }))
  const topicPartitions = [...held, ...free]
  // Read the end offsets after the committed offsets, so that a concurrent commit cannot make the lag negative.
  const ends = await admin.partitionOffsets(topicPartitions, 'latest')
  const rows = topicPartitions.map((topicPartition, at) => ({
    ...topicPartition,
    committed: committed.get(partitionKey(topicPartition)) ?? null,
    logEnd: ends[at] ?? null,
  }))
  const behind = rows.flatMap(({ committed: own, logEnd }) => (own !== null && own.offset < (logEnd ?? 0) ? [own] : []))
  const firsts = await admin.firstRecords(behind)
  const nexts = new Map(behind.map((own, at) => [own, firsts[at]?.offset ?? own.offset]))
  const gapped = rows.filter(
    ({ committed: own, logEnd }) => own !== null && (logEnd ?? 0) - own.offset >= RESTORE_OFFSET_GAP,
  )
  const restores = new Map<string, number>()
  for (const topic of new Set(gapped.map((row) => row.topic)))
    restores.set(topic, restoreCount(await admin.describeTopic(topic)))
  return rows.map((row) => {
    const { committed: own, logEnd } = row
    if (own === null || logEnd === null) return { ...row, lag: null }
    const next = nexts.get(own)
    // As in Kafka's tool, an offset beyond the end has a negative lag.
    const lag = next === undefined ? logEnd - own.offset : Math.max(0, logEnd - next)
    return { ...row, lag: withoutRestoreGaps(lag, restores.get(row.topic) ?? 0) }
  })
}

async function shareOffsetRows(admin: Admin, groupId: string): Promise<readonly OffsetRow[]> {
  const epochs = new Map(
    (await admin.shareGroups.offsets(groupId)).map((entry) => [partitionKey(entry), entry.leaderEpoch]),
  )
  return (await admin.groups.lag(groupId)).partitions.map(({ offset, end, lag, member, ...topicPartition }) => ({
    ...topicPartition,
    committed:
      offset === null
        ? null
        : { ...topicPartition, offset, leaderEpoch: epochs.get(partitionKey(topicPartition)) ?? -1 },
    logEnd: end,
    lag,
    member,
  }))
}

const MEMBER_COLUMNS: readonly Column[] = [
  { title: 'CONSUMER-ID', width: 15, grows: true },
  { title: 'HOST', width: 15, grows: true },
  { title: 'CLIENT-ID' },
]

function offsetLines(
  { groupId, type, members }: GroupDescription,
  rows: readonly OffsetRow[],
  verbose: boolean,
): readonly string[] {
  const isShare = type === 'share'
  const columns: readonly Column[] = [
    { title: 'GROUP', width: 15, grows: true },
    { title: 'TOPIC', width: 15, grows: true },
    { title: 'PARTITION', width: 10 },
    ...(verbose ? [{ title: 'LEADER-EPOCH', width: 15 }] : []),
    { title: isShare ? 'START-OFFSET' : 'CURRENT-OFFSET', width: 15 },
    { title: 'LOG-END-OFFSET', width: 15 },
    { title: 'LAG', width: 15 },
    ...(isShare ? [{ title: '#MEMBERS' }] : MEMBER_COLUMNS),
  ]
  // A partition of a share group has no single owner, so its members are counted.
  const assigned = Map.groupBy(
    members.flatMap(({ assignment }) => assignment),
    partitionKey,
  )
  const cells = rows.map(({ topic, partition, committed, logEnd, lag, member }) => [
    groupId,
    topic,
    partition,
    ...(verbose ? [epochOrNull(committed?.leaderEpoch)] : []),
    committed?.offset ?? null,
    logEnd,
    lag,
    ...(isShare
      ? [assigned.get(partitionKey({ topic, partition }))?.length ?? 0]
      : [member?.memberId ?? null, member?.host ?? null, member?.clientId ?? null]),
  ])
  return kafkaLines(columns, cells)
}

/** Converts an unknown (negative) epoch to null. */
function epochOrNull(epoch: number | undefined): number | null {
  return epoch === undefined || epoch < 0 ? null : epoch
}

function memberLines({ groupId, assignmentEpoch, members }: GroupDescription, verbose: boolean): readonly string[] {
  const areStatic = members.some(({ instanceId }) => instanceId !== null)
  const areMixed = [true, false].every((newer) => members.some((member) => member.newer === newer))
  const columns: readonly Column[] = [
    { title: 'GROUP', width: 15, grows: true },
    { title: 'CONSUMER-ID', width: 15, grows: true },
    ...(areStatic ? [{ title: 'GROUP-INSTANCE-ID', width: 17, grows: true }] : []),
    { title: 'HOST', width: 15, grows: true },
    { title: 'CLIENT-ID', width: 15, grows: true },
    { title: '#PARTITIONS', width: 15 },
    ...(verbose
      ? [
          { title: 'CURRENT-EPOCH', width: 15 },
          { title: 'CURRENT-ASSIGNMENT', width: 20, grows: true },
          { title: 'TARGET-EPOCH', width: 15 },
          { title: 'TARGET-ASSIGNMENT', width: 20, grows: true },
          ...(areMixed ? [{ title: 'UPGRADED' }] : []),
        ]
      : [{ title: '' }]),
  ]
  const cells = members.map((member) => [
    groupId,
    member.memberId,
    ...(areStatic ? [member.instanceId ?? ''] : []),
    member.host,
    member.clientId,
    member.assignment.length,
    ...(verbose
      ? [
          epochOrNull(member.epoch),
          assignmentText(member.assignment),
          assignmentEpoch,
          assignmentText(member.target ?? []),
          ...(areMixed ? [String(member.newer ?? '-')] : []),
        ]
      : ['']),
  ])
  return kafkaLines(columns, cells)
}

/** Formats an assignment, as in `orders:0,2;payments:1`. */
function assignmentText(assignment: readonly TopicPartition[]): string | null {
  if (assignment.length === 0) return null
  return [...Map.groupBy(assignment, ({ topic }) => topic)]
    .map(([topic, topicPartitions]) => `${topic}:${topicPartitions.map(({ partition }) => partition).join(',')}`)
    .join(';')
}

function stateLines(group: GroupDescription, verbose: boolean): readonly string[] {
  const { coordinator, assignor, state, epoch, assignmentEpoch, members } = group
  const columns: readonly Column[] = [
    { title: 'GROUP', width: 15, grows: true },
    { title: 'COORDINATOR (ID)', width: 25, grows: true },
    { title: 'ASSIGNMENT-STRATEGY', width: 20 },
    { title: 'STATE', width: 20 },
    ...(verbose
      ? [
          { title: 'GROUP-EPOCH', width: 15 },
          { title: 'TARGET-ASSIGNMENT-EPOCH', width: 25 },
        ]
      : []),
    { title: '#MEMBERS' },
  ]
  const topicPartition = `${formatAddress(coordinator)}  (${coordinator.id})`
  const epochs = verbose ? [epoch, assignmentEpoch] : []
  const strategy = assignor === '' ? null : assignor
  return kafkaLines(columns, [[group.groupId, topicPartition, strategy, state, ...epochs, members.length]])
}

function asJson({ groupId, ...group }: GroupDescription, rows: readonly OffsetRow[]): unknown {
  return {
    group: groupId,
    ...group,
    offsets: rows.map(({ topic, partition, committed, logEnd, lag, member }) => ({
      topic,
      partition,
      currentOffset: committed?.offset ?? null,
      logEndOffset: logEnd,
      lag,
      leaderEpoch: epochOrNull(committed?.leaderEpoch),
      metadata: committed?.metadata ?? null,
      memberId: member?.memberId ?? null,
      host: member?.host ?? null,
      clientId: member?.clientId ?? null,
    })),
  }
}
