// The option `from` of `app.run`. It is a fact of the application's state, and so is stored with the topology.
import { MillraceError, namedCommand, pluralize } from '@millrace/base'
import { AuthorizationError, type Client, type NewOffset } from '@millrace/client'
import { describe, type Description } from '../../graph/describe.ts'
import { Lineage } from '../../graph/lineage.ts'
import { resetTopic, type Topology } from '../../graph/topology.ts'
import { parseRetention } from '../commit/written-topics.ts'
import { leaderless } from '../input/logs.ts'
import type { RunSettings } from '../options.ts'
import { isRunning } from '../versions/stored-topology.ts'
import type { World } from '../world.ts'

/** Returns `from` for each input that it applies to. A join needs the earlier values of its other side. */
export function startTimes(topology: Topology): ReadonlyMap<string, number> {
  const { from } = topology
  if (from === undefined) return new Map()
  const lineage = new Lineage(describe(topology))
  const versions = [...lineage.steps.values()].flatMap((step) =>
    step.type === 'asOf' ? (lineage.originTopics(step)[1] ?? []) : [],
  )
  const isRows = (topic: string): boolean =>
    lineage.fedBy([topic]).some(({ type }) => type === 'table') && lineage.countingFrom(topic).length === 0
  const streams = topology.parts.flatMap(({ sources }) => sources).filter(({ role }) => role === 'stream')
  return new Map(streams.flatMap(({ topic }) => (versions.includes(topic) || isRows(topic) ? [] : [[topic, from]])))
}

/** Throws if a worker asks for another start than the one from which the state is computed. */
export function checkStart({ application, from }: Description, wanted: number | undefined): void {
  if (wanted === undefined || wanted === from) return
  const start = from === undefined ? 'the beginning of its inputs' : new Date(from).toISOString()
  throw new MillraceError(
    'CONFIG_INVALID',
    `${application} has already run from ${start}, so it cannot start from ${new Date(wanted).toISOString()}.`,
    {
      fix: `To reprocess from that time, run "${namedCommand('streams reset', application)}" first. To continue with the state, remove the option from.`,
    },
  )
}

interface RetentionDeps {
  readonly world: Pick<World, 'wallMs'>
  readonly client: Client
  readonly topology: Topology
  readonly settings: Pick<RunSettings, 'clock'>
}

/** Throws if an input may have lost records since the start, so that partial results would replace complete ones. */
export async function checkRetained({ world, client, topology, settings }: RetentionDeps): Promise<void> {
  if (topology.from === undefined) return checkWhole(client, topology)
  const { outputs } = new Lineage(describe(topology))
  const now = settings.clock?.now() ?? world.wallMs()
  for (const [topic, from] of startTimes(topology)) {
    if (outputs.includes(topic)) continue
    const starts = await findStarts(client, topic, from)
    // An earlier record that remains proves little beyond the retention, because it may have been written late.
    const isExpired = from < now - (await readRetention(client, topic))
    for (const [partition, first] of (await client.admin.topicOffsets(topic, 'earliest')).entries()) {
      if (first === null) throw leaderless(topic, partition)
      const hasEarlier = first < (starts[partition] ?? 0)
      if (first === 0 || (hasEarlier && !isExpired)) continue
      const reason = hasEarlier ? 'its retention.ms does not reach back to' : 'has none from before'
      throw new MillraceError(
        'REQUEST_REFUSED',
        `${topology.name} may miss events since ${new Date(from).toISOString()}: partition ${partition} of ${topic} has lost its first ${pluralize(first, 'record')}, and ${reason} that time.`,
        { fix: "Choose a later from. To start with the records that remain, set onOutOfRange to 'earliest' once." },
      )
    }
  }
}

/** Without `from`, an application that was reset needs all records from which it has computed results before. */
async function checkWhole({ admin }: Client, topology: Topology): Promise<void> {
  // Unlike a lookup by name, the list works for a user whose ACLs name each internal topic.
  if ((await admin.listTopics()).every(({ name }) => name !== resetTopic(topology.name))) return
  const lineage = new Lineage(describe(topology))
  const { outputs } = lineage
  for (const topic of startTimes({ ...topology, from: 0 }).keys()) {
    const hasResults = lineage.downstream([topic]).some((node) => outputs.includes(node.topic ?? ''))
    if (outputs.includes(topic) || !hasResults || lineage.countingFrom(topic).length === 0) continue
    for (const [partition, first] of (await admin.topicOffsets(topic, 'earliest')).entries()) {
      if (first === null) throw leaderless(topic, partition)
      if (first === 0) continue
      throw new MillraceError(
        'REQUEST_REFUSED',
        `${topology.name} was reset, and would replace complete results with incomplete ones: partition ${partition} of ${topic} has lost its first ${pluralize(first, 'record')}.`,
        {
          fix: "Set from to a time since which the topic has all events. To start with the records that remain, set onOutOfRange to 'earliest' once.",
        },
      )
    }
  }
}

/** Returns Infinity if the user may not read the topic's settings. */
function readRetention({ admin }: Client, topic: string): Promise<number> {
  return admin.topicConfigs(topic).then(parseRetention, (error: unknown) => {
    if (!(error instanceof AuthorizationError)) throw error
    return Infinity
  })
}

/**
 * Moves a new application past the records before `from`, which only saves reads. Brokers can search only by timestamp,
 * so a topic is read in full if a function gives its event times, or if it is also a table.
 */
export async function skipToStart(client: Client, topology: Topology): Promise<void> {
  const [{ admin }, { name }] = [client, topology]
  const sources = topology.parts.flatMap((part) => part.sources)
  const offsets: NewOffset[] = []
  for (const [topic, from] of await unreadInputs(client, topology)) {
    if (sources.some((own) => own.topic === topic && (own.role !== 'stream' || typeof own.at === 'function'))) continue
    for (const [partition, offset] of (await findStarts(client, topic, from)).entries())
      if (offset > 0) offsets.push({ topic, partition, offset })
  }
  if (offsets.length === 0) return
  await admin.groups.alterOffsets(name, offsets).catch(async (error: unknown) => {
    // Another worker that starts at the same time has been faster.
    if (!(await isRunning(client, name))) throw error
  })
}

/** Returns the offset of each partition before which all timestamps are earlier than `from`. */
async function findStarts({ admin }: Client, topic: string, from: number): Promise<number[]> {
  // The ends come first, so that they include no record that the search has missed.
  const ends = await admin.topicOffsets(topic, 'latest')
  const found = await admin.topicOffsets(topic, { timestamp: from })
  return found.map((offset, partition) => offset ?? ends[partition] ?? 0)
}

/** Like `startTimes`, without the inputs for which an operator or another worker has set the group's offsets. */
async function unreadInputs({ admin }: Client, topology: Topology): Promise<[topic: string, from: number][]> {
  const committed = topology.from === undefined ? [] : await admin.groups.offsets(topology.name)
  return [...startTimes(topology)].filter(([topic]) => committed.every((commit) => commit.topic !== topic))
}
