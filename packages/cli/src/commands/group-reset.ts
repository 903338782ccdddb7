import { commandText, countOf, MillraceError } from '@millrace/base'
import type { Admin, GroupDescription, NewOffset, TopicPartition } from '@millrace/client'
import { planOffsets } from '@millrace/operations'
import { type ClusterOptions, withClient } from '../connect.ts'
import { UsageError } from '../failure.ts'
import { kafkaLines, print, printError, printJson, shown } from '../output.ts'
import { edges, partitionText as text, unavailable } from '../partition-edges.ts'
import { changeLine } from '../setting-changes.ts'
import { type Scope, type ScopeOptions, scopeOf, type Target, type TargetOptions, targetOf } from './group-targets.ts'

interface ResetOptions extends ClusterOptions, TargetOptions, ScopeOptions {
  readonly dryRun?: boolean
  /** The default. Accepted because scripts for Kafka's tool use it. */
  readonly execute?: boolean
  /** Print the new offsets as lines for `--from-file`. */
  readonly export?: boolean
  /** A group that does not exist is created as a share group. */
  readonly share?: boolean
}

/** Changes the committed offsets or start offsets of a group without members and prints them; with `dryRun` it only prints them. */
export async function resetOffsets(groupId: string, options: ResetOptions): Promise<void> {
  const target = targetOf(options, groupId, Date.now())
  const scope = scopeOf(options, target)
  if (options.dryRun === true && options.execute === true)
    throw new UsageError('--dry-run and --execute cannot be combined.', 'Use one of them.')
  await withClient(options, async ({ admin }) => {
    const [group] = (await admin.groups.describe([groupId])) as [GroupDescription]
    const groups = isShareGroup(group, options) ? admin.shareGroups : admin.groups
    rejectActive(group)
    const committed = await groups.offsets(groupId)
    const places = scope === null ? [] : await placesIn(admin, groupId, { scope, committed })
    const plan = await planned(admin, target, { places, committed })
    if (options.dryRun !== true) await groups.alterOffsets(groupId, plan)
    await printPlan(groupId, plan, options)
    if (options.dryRun !== true && options.json !== true) printReplaced(committed, plan)
  })
}

/** On standard error, because scripts expect exactly the table of Kafka's tool. */
function printReplaced(committed: readonly NewOffset[], plan: readonly NewOffset[]): void {
  const before = new Map(committed.map((one) => [text(one), one.offset]))
  for (const one of plan) {
    const offset = before.get(text(one)) ?? one.offset
    if (offset !== one.offset) printError(changeLine(`offset of ${text(one)}`, offset, one.offset))
  }
}

function isShareGroup({ groupId, type, state }: GroupDescription, { share = false }: ResetOptions): boolean {
  if (type === 'share' || !share || state === 'Dead') return share || type === 'share'
  throw new MillraceError('REQUEST_REFUSED', `Group ${shown(groupId)} is not a share group.`, {
    fix: 'Leave out --share, or use another group name.',
  })
}

function rejectActive({ groupId, state, members }: GroupDescription): void {
  if (state === 'Empty' || state === 'Dead') return
  throw new MillraceError(
    'REQUEST_REFUSED',
    `Group ${shown(groupId)} is ${state} and has ${countOf(members.length, 'member')}. Offsets can be reset only while the group is inactive.`,
    {
      fix: `Stop its consumers (millrace group describe ${commandText(groupId)} --members lists them), or wait until their sessions time out, then try again.`,
    },
  )
}

interface Known {
  readonly committed: readonly NewOffset[]
}

async function placesIn(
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
    return [...new Map(named.flat().map((place) => [text(place), place])).values()]
  }
  if (committed.length > 0) return committed.map(({ topic, partition }) => ({ topic, partition }))
  throw new MillraceError('REQUEST_REFUSED', `Group ${shown(groupId)} has no committed offsets.`, {
    fix: 'Check the name of the group (millrace group list), or use --topic to set its first offsets.',
  })
}

async function planned(
  admin: Admin,
  target: Target,
  { places, committed }: Known & { readonly places: readonly TopicPartition[] },
): Promise<readonly NewOffset[]> {
  const present = new Map(committed.map((offset) => [text(offset), offset.offset]))
  switch (target.kind) {
    case 'earliest':
    case 'latest':
      return resolved(admin, places, target.kind)
    case 'time':
      return resolved(admin, places, { timestamp: target.timestamp })
    case 'offset':
      return resolved(admin, places, { offset: target.by })
    case 'shift':
      return resolved(admin, places, { offsets: places.map((one) => shifted(one, present.get(text(one)), target.by)) })
    case 'plan':
      return resolved(admin, target.offsets, { offsets: target.offsets.map(({ offset }) => offset) })
    default:
      return current(admin, places, present)
  }
}

/** The committed offsets, and the end of partitions without one. */
async function current(
  admin: Admin,
  places: readonly TopicPartition[],
  present: ReadonlyMap<string, number>,
): Promise<readonly NewOffset[]> {
  const open = places.filter((place) => !present.has(text(place)))
  const ends = new Map((await edges(admin, open, 'latest')).map((end) => [text(end), end]))
  return places.map((place) => ends.get(text(place)) ?? { ...place, offset: present.get(text(place)) as number })
}

function shifted(place: TopicPartition, present: number | undefined, by: number): number {
  if (present !== undefined) return present + by
  throw new MillraceError('REQUEST_REFUSED', `--shift-by: there is no committed offset for ${text(place)}.`, {
    fix: 'Use --all-topics, which includes only partitions with a committed offset, or set a first one with --to-earliest or --to-latest.',
  })
}

/** Warns where the new offset is not the one that was asked for. */
async function resolved(...[admin, places, to]: Parameters<typeof planOffsets>): Promise<readonly NewOffset[]> {
  return (await planOffsets(admin, places, to)).map((one, at) => {
    if (one === null) throw unavailable(places[at] as TopicPartition)
    const { topic, partition, offset, start, end, wanted } = one
    if (wanted === null) warn(`${text(one)} has no record at or after that time. The latest offset is used.`)
    else if (offset !== wanted)
      warn(`offset ${wanted} is outside ${text(one)}, which has offsets ${start} to ${end}. ${offset} is used.`)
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
