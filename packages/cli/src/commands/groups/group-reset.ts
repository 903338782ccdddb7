import {
  isRetryTopic,
  MillraceError,
  namedCommand,
  pluralize,
  restoreCount,
  sum,
  withoutRestoreGaps,
} from '@millrace/base'
import type { Admin, Client, GroupDescription, NewOffset, TopicPartition } from '@millrace/client'
import { planOffsets } from '@millrace/operations'
import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { print, printError, printJson, displayName } from '../../output.ts'
import { kafkaLines } from '../../tables.ts'
import { boundaryOffsets, partitionText as text, unavailableError } from '../../boundary-offsets.ts'
import { changeLine } from '../../setting-changes.ts'
import {
  type Scope,
  type ScopeOptions,
  parseScope,
  type Target,
  type TargetOptions,
  parseTarget,
} from './group-targets.ts'

interface ResetOptions extends ClusterOptions, TargetOptions, ScopeOptions, ConfirmOptions {
  /** The `--execute` flag of Kafka's tool, which is treated as `--yes`. */
  readonly execute?: boolean
  /** Print the new offsets as lines for `--from-file`. */
  readonly export?: boolean
  /** If the group does not exist, create it as a share group. */
  readonly share?: boolean
}

/**
 * Resets the offsets of a group that has no members, and prints the new offsets. For a share group, resets the start
 * offsets. With `dryRun`, prints the offsets without applying them.
 */
export async function resetOffsets(groupId: string, options: ResetOptions): Promise<void> {
  const target = parseTarget(options, groupId, Date.now())
  const scope = parseScope(options, target)
  if (options.dryRun === true && options.execute === true)
    throw new UsageError('--dry-run and --execute cannot be combined.', 'Use one of them.')
  await withClient(options, async (client) => {
    const { admin } = client
    const [group] = (await admin.groups.describe([groupId])) as [GroupDescription]
    const groups = isShareGroup(group, options) ? admin.shareGroups : admin.groups
    rejectActive(group)
    const committed = await groups.offsets(groupId)
    const topicPartitions = scope === null ? [] : await selectPartitions(admin, groupId, { scope, committed })
    const wanted = await planned(admin, target, { topicPartitions, committed })
    const plan = scope === 'committed' ? withoutOldRetries(wanted, committed) : wanted
    if (options.dryRun !== true && options.execute !== true)
      await confirm(options, {
        question: `Reset the offsets of group ${groupId}?`,
        effects: () => resetEffects(client, committed, plan),
      })
    if (options.dryRun !== true) await groups.alterOffsets(groupId, plan)
    await printPlan(groupId, plan, options)
    if (options.dryRun !== true && options.json !== true) printReplaced(committed, plan)
  })
}

/** Keeps the offsets of retry topics from moving back, which would repeat the retries that are already done. */
function withoutOldRetries(plan: readonly NewOffset[], committed: readonly NewOffset[]): readonly NewOffset[] {
  const before = new Map(committed.map((position) => [text(position), position.offset]))
  const kept = new Set<string>()
  const safe = plan.map((position) => {
    const offset = before.get(text(position)) ?? position.offset
    if (!isRetryTopic(position.topic) || offset <= position.offset) return position
    kept.add(position.topic)
    return { ...position, offset }
  })
  for (const topic of kept)
    warn(`${topic} is not rewound, because old retries would run again. To rewind it, name it with --topic.`)
  return safe
}

function resetEffects(client: Client, committed: readonly NewOffset[], plan: readonly NewOffset[]): readonly string[] {
  const before = new Map(committed.map((position) => [text(position), position.offset]))
  return [...Map.groupBy(plan, ({ topic }) => topic)].flatMap(([topic, positions]) => {
    const shifts = positions.map((position) => position.offset - (before.get(text(position)) ?? position.offset))
    const restores = restoreCount(client.cachedMetadata(topic))
    return Object.entries({ skip: 1, repeat: -1 }).flatMap(([verb, sign]) => {
      const records = sum(shifts.map((shift) => withoutRestoreGaps(Math.max(0, sign * shift), restores)))
      return records === 0 ? [] : `The group will ${verb} up to ${pluralize(records, 'record')} of topic ${topic}.`
    })
  })
}

/**
 * Prints the offsets that were replaced. They go to standard error, because scripts expect standard output to match
 * Kafka's tool.
 */
function printReplaced(committed: readonly NewOffset[], plan: readonly NewOffset[]): void {
  const before = new Map(committed.map((entry) => [text(entry), entry.offset]))
  for (const planned of plan) {
    const offset = before.get(text(planned)) ?? planned.offset
    if (offset !== planned.offset) printError(changeLine(`offset of ${text(planned)}`, offset, planned.offset))
  }
}

function isShareGroup({ groupId, type, state }: GroupDescription, { share = false }: ResetOptions): boolean {
  if (type === 'share' || !share || state === 'Dead') return share || type === 'share'
  throw new MillraceError('REQUEST_REFUSED', `Group ${displayName(groupId)} is not a share group.`, {
    fix: 'Leave out --share, or use another group name.',
  })
}

function rejectActive({ groupId, state, members }: GroupDescription): void {
  if (state === 'Empty' || state === 'Dead') return
  throw new MillraceError(
    'REQUEST_REFUSED',
    `Group ${displayName(groupId)} is ${state} and has ${pluralize(members.length, 'member')}. Offsets can be reset only while the group is inactive.`,
    {
      fix: `Stop its consumers (${namedCommand('group describe', groupId, '--members')} lists them), or wait until their sessions time out, then try again.`,
    },
  )
}

interface Known {
  readonly committed: readonly NewOffset[]
}

async function selectPartitions(
  admin: Admin,
  groupId: string,
  { scope, committed }: Known & { readonly scope: Scope },
): Promise<readonly TopicPartition[]> {
  if (scope !== 'committed') {
    const named = await Promise.all(
      scope.map(async ({ topic, partitions }) => {
        const all = partitions ?? (await admin.describeTopic(topic)).partitions.map(({ partition }) => partition)
        return all.map((partition) => ({ topic, partition }))
      }),
    )
    return [...new Map(named.flat().map((topicPartition) => [text(topicPartition), topicPartition])).values()]
  }
  if (committed.length > 0) return committed.map(({ topic, partition }) => ({ topic, partition }))
  throw new MillraceError('REQUEST_REFUSED', `Group ${displayName(groupId)} has no committed offsets.`, {
    fix: 'Check the name of the group (millrace group list), or use --topic to set its first offsets.',
  })
}

async function planned(
  admin: Admin,
  target: Target,
  { topicPartitions, committed }: Known & { readonly topicPartitions: readonly TopicPartition[] },
): Promise<readonly NewOffset[]> {
  const committedOffsets = new Map(committed.map((offset) => [text(offset), offset.offset]))
  switch (target.kind) {
    case 'earliest':
    case 'latest':
      return resolveOffsets(admin, topicPartitions, target.kind)
    case 'time':
      return resolveOffsets(admin, topicPartitions, { timestamp: target.timestamp })
    case 'offset':
      return resolveOffsets(admin, topicPartitions, { offset: target.by })
    case 'shift':
      return resolveOffsets(admin, topicPartitions, {
        offsets: topicPartitions.map((topicPartition) =>
          shiftOffset(topicPartition, committedOffsets.get(text(topicPartition)), target.by),
        ),
      })
    case 'plan':
      return resolveOffsets(admin, target.offsets, { offsets: target.offsets.map(({ offset }) => offset) })
    default:
      return currentOffsets(admin, topicPartitions, committedOffsets)
  }
}

/** Returns each partition's committed offset, or its end offset if nothing is committed. */
async function currentOffsets(
  admin: Admin,
  topicPartitions: readonly TopicPartition[],
  committedOffsets: ReadonlyMap<string, number>,
): Promise<readonly NewOffset[]> {
  const open = topicPartitions.filter((topicPartition) => !committedOffsets.has(text(topicPartition)))
  const ends = new Map((await boundaryOffsets(admin, open, 'latest')).map((end) => [text(end), end]))
  return topicPartitions.map(
    (topicPartition) =>
      ends.get(text(topicPartition)) ?? {
        ...topicPartition,
        offset: committedOffsets.get(text(topicPartition)) as number,
      },
  )
}

function shiftOffset(topicPartition: TopicPartition, committedOffsets: number | undefined, by: number): number {
  if (committedOffsets !== undefined) return committedOffsets + by
  throw new MillraceError('REQUEST_REFUSED', `--shift-by: there is no committed offset for ${text(topicPartition)}.`, {
    fix: 'Use --all-topics, which includes only partitions with a committed offset, or set a first one with --to-earliest or --to-latest.',
  })
}

/** Resolves the target offsets, and warns about any that differ from what the user requested. */
async function resolveOffsets(
  ...[admin, topicPartitions, to]: Parameters<typeof planOffsets>
): Promise<readonly NewOffset[]> {
  return (await planOffsets(admin, topicPartitions, to)).map((planned, at) => {
    if (planned === null) throw unavailableError(topicPartitions[at] as TopicPartition)
    const { topic, partition, offset, start, end, wanted } = planned
    if (wanted === null) warn(`${text(planned)} has no record at or after that time. The latest offset is used.`)
    else if (offset !== wanted)
      warn(`offset ${wanted} is outside ${text(planned)}, which has offsets ${start} to ${end}. ${offset} is used.`)
    return { topic, partition, offset }
  })
}

function warn(message: string): void {
  printError(`Warning: ${message}\n`)
}

async function printPlan(groupId: string, plan: readonly NewOffset[], options: ResetOptions): Promise<void> {
  const sorted = plan.toSorted((a, b) => (a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1))
  const dryRun = options.dryRun === true
  if (options.json === true)
    for (const { topic, partition, offset } of sorted)
      printJson({ group: groupId, topic, partition, newOffset: offset, done: !dryRun })
  else if (options.export === true) {
    const { csvRows } = await import('@millrace/query')
    const rows = sorted.map(({ topic, partition, offset }) => [topic, partition, offset])
    print(csvRows(null, rows))
  } else print(`\n${table(groupId, sorted).join('\n')}\n`)
  if (dryRun) printError('Dry run: nothing was changed.\n')
}

function table(groupId: string, plan: readonly NewOffset[]): readonly string[] {
  const columns = [
    { title: 'GROUP', width: 15, grows: true },
    { title: 'TOPIC', width: 15, grows: true },
    { title: 'PARTITION', width: 10 },
    { title: 'NEW-OFFSET' },
  ]
  return kafkaLines(
    columns,
    plan.map(({ topic, partition, offset }) => [groupId, topic, partition, offset]),
  )
}
