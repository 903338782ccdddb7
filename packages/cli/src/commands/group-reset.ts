import { commandText, countOf, MillraceError } from '@millrace/base'
import type { Admin, CommittedOffset, GroupDescription, NewOffset, TopicPartition } from '@millrace/client'
import { type ClusterOptions, withClient } from '../connect.ts'
import { UsageError } from '../failure.ts'
import { kafkaLines, print, printError, printJson, shown } from '../output.ts'
import { edges, partitionText as text } from '../partition-edges.ts'
import { type Scope, type ScopeOptions, scopeOf, type Target, type TargetOptions, targetOf } from './group-targets.ts'

interface ResetOptions extends ClusterOptions, TargetOptions, ScopeOptions {
  readonly dryRun?: boolean
  /** The default. Accepted because scripts for Kafka's tool use it. */
  readonly execute?: boolean
  /** Print the new offsets as lines for `--from-file`. */
  readonly export?: boolean
}

/** Changes the committed offsets of a group without members and prints them; with `dryRun` it only prints them. */
export async function resetOffsets(groupId: string, options: ResetOptions): Promise<void> {
  const target = targetOf(options, groupId, Date.now())
  const scope = scopeOf(options, target)
  if (options.dryRun === true && options.execute === true)
    throw new UsageError('--dry-run and --execute cannot be combined.', 'Use one of them.')
  await withClient(options, async ({ admin }) => {
    const [group] = await admin.groups.describe([groupId])
    refuseActive(group as GroupDescription)
    const committed = await admin.groups.offsets(groupId)
    const places = scope === null ? [] : await placesIn(admin, groupId, { scope, committed })
    const plan = await planned(admin, target, { places, committed })
    if (options.dryRun !== true) await admin.groups.alterOffsets(groupId, plan)
    printPlan(groupId, plan, options)
  })
}

function refuseActive({ groupId, state, members }: GroupDescription): void {
  if (state === 'Empty' || state === 'Dead') return
  throw new MillraceError(
    'REQUEST_REFUSED',
    `Group ${shown(groupId)} is ${state} and has ${countOf(members.length, 'member')}. Offsets can be changed only for a group without members.`,
    {
      fix: `Stop its consumers (millrace group describe ${commandText(groupId)} --members lists them), or wait until their sessions time out, then try again.`,
    },
  )
}

interface Known {
  readonly committed: readonly CommittedOffset[]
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
  if (committed.length > 0) return committed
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
      return edges(admin, places, target.kind)
    case 'time':
      return atTime(admin, places, target.timestamp)
    case 'offset':
      return inRange(
        admin,
        places.map(({ topic, partition }) => ({ topic, partition, offset: target.by })),
      )
    case 'shift':
      return inRange(
        admin,
        places.map((place) => shifted(place, present.get(text(place)), target.by)),
      )
    case 'plan':
      return inRange(admin, target.offsets)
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
  return places.map((place) => ends.get(text(place)) ?? withOffset(place, present.get(text(place)) as number))
}

function withOffset({ topic, partition }: TopicPartition, offset: number): NewOffset {
  return { topic, partition, offset }
}

function shifted(place: TopicPartition, present: number | undefined, by: number): NewOffset {
  if (present !== undefined) return withOffset(place, present + by)
  throw new MillraceError('REQUEST_REFUSED', `--shift-by: there is no committed offset for ${text(place)}.`, {
    fix: 'Use --all-topics, which includes only partitions with a committed offset, or set a first one with --to-earliest or --to-latest.',
  })
}

/** The first offsets with this time or a later one; the end if there is no such record. */
export async function atTime(
  admin: Admin,
  places: readonly TopicPartition[],
  timestamp: number,
): Promise<readonly NewOffset[]> {
  const offsets = await admin.partitionOffsets(places, { timestamp })
  const open = places.filter((_, at) => offsets[at] === null)
  const ends = await edges(admin, open, 'latest')
  // Now these have leaders. One that was being elected has told nothing about its records before.
  const again = await admin.partitionOffsets(open, { timestamp })
  const others = new Map(
    ends.map((end, at) => {
      const offset = again[at] ?? null
      if (offset === null) warn(`${text(end)} has no record from that time on. Its end is used.`)
      return [text(end), offset === null ? end : withOffset(end, offset)]
    }),
  )
  return places.map((place, at) => others.get(text(place)) ?? withOffset(place, offsets[at] as number))
}

/** Replaces an offset outside of the log by the nearest one inside. */
async function inRange(admin: Admin, wanted: readonly NewOffset[]): Promise<readonly NewOffset[]> {
  const [earliest, latest] = await Promise.all([edges(admin, wanted, 'earliest'), edges(admin, wanted, 'latest')])
  return wanted.map((place, at) => {
    const [first, end] = [earliest[at]?.offset ?? 0, latest[at]?.offset ?? 0]
    const offset = Math.min(end, Math.max(first, place.offset))
    if (offset !== place.offset)
      warn(`offset ${place.offset} is outside ${text(place)}, which has offsets ${first} to ${end}. ${offset} is used.`)
    return withOffset(place, offset)
  })
}

function warn(message: string): void {
  printError(`Warning: ${message}\n`)
}

function printPlan(groupId: string, plan: readonly NewOffset[], options: ResetOptions): void {
  const sorted = plan.toSorted((a, b) => (a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1))
  const dryRun = options.dryRun === true
  if (options.json === true)
    for (const { topic, partition, offset } of sorted)
      printJson({ group: groupId, topic, partition, newOffset: offset, done: !dryRun })
  else if (options.export === true)
    print(sorted.map(({ topic, partition, offset }) => `${topic},${partition},${offset}\n`).join(''))
  else print(`\n${table(groupId, sorted).join('\n')}\n`)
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
