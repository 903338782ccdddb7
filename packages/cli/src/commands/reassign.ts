import { awaitMoves, cordonStates, type MissedMove, type MoveTarget } from '@millrace/operations'
import { countOf, ErrorCode, MillraceError, ReplicaPlanner } from '@millrace/base'
import { type Client, KafkaError, type PartitionMove, type Reassignment } from '@millrace/client'
import { type ClusterOptions, withClient } from '../connect.ts'
import { UsageError } from '../failure.ts'
import { note, print, printError, printJson, printTable } from '../output.ts'

interface ReassignOptions extends ClusterOptions {
  readonly partition?: readonly string[]
  readonly brokers?: string
  readonly cancel?: boolean
  readonly wait?: boolean
}

/** Moves partitions of a topic to other brokers, cancels such moves, or lists those in progress, of one topic or of all. */
export async function reassign(topic: string | undefined, options: ReassignOptions): Promise<void> {
  const { partition: named = [], brokers, cancel = false } = options
  const asked = [named.some((one) => one.includes('=')), brokers !== undefined, cancel].filter(Boolean).length
  if (asked > 1)
    throw new UsageError('--partition N=BROKERS, --brokers and --cancel cannot be combined.', 'Use one of them.')
  if (topic === undefined && (asked > 0 || named.length > 0))
    throw new UsageError('No topic was given.', 'Specify the topic to reassign.')
  await withClient(options, async (client) => {
    if (topic !== undefined && asked > 0) await move(client, topic, options)
    else printReassignments(await client.admin.reassignments(topic), options)
  })
}

async function move(client: Client, topic: string, options: ReassignOptions): Promise<void> {
  const moves =
    options.cancel === true ? await cancellations(client, topic, options) : await wanted(client, topic, options)
  await client.admin.reassign(topic, moves)
  const targets = moves.flatMap(({ partition, replicas: to }) => (to === null ? [] : [{ topic, partition, to }]))
  await warnOfSharedRacks(client, targets)
  const missed = options.wait === true ? await awaitMoves(client, targets) : []
  const failed = new Set(missed.map(({ partition }) => partition))
  if (options.json === true)
    for (const one of moves) printJson({ topic, ...one, arrived: options.wait === true && !failed.has(one.partition) })
  else if (moves.length === 0) printError(`No reassignments of ${topic} are in progress.\n`)
  else
    for (const { partition, replicas } of moves.filter((one) => !failed.has(one.partition))) {
      const to = replicas === null ? 'back' : `to ${replicas.join(', ')}`
      print(`${options.wait === true ? 'Moved' : 'Moving'} ${topic}-${partition} ${to}.\n`)
    }
  if (missed.length > 0)
    throw new MillraceError('REQUEST_REFUSED', missed.map(missedText).join(' '), {
      fix: 'Another client has cancelled or replaced the move. "millrace changes" shows which.',
    })
}

function missedText({ topic, partition, to, actual }: MissedMove): string {
  const state = actual === null ? 'the topic was deleted' : `it is on ${actual.join(', ')}`
  return `${topic}-${partition} was not moved to ${to.join(', ')}: ${state}.`
}

/** The brokers that the user has named are used even if they share a rack. */
async function warnOfSharedRacks({ admin }: Client, targets: readonly MoveTarget[]): Promise<void> {
  const { brokers } = await admin.describeCluster()
  const planner = new ReplicaPlanner(brokers, brokers)
  const { length } = targets.filter(({ to }) => planner.spread(to) !== null)
  if (length > 0)
    note(
      `${countOf(length, 'partition')} will have several replicas in one rack. To avoid that, name brokers of more racks.`,
    )
}

/** A planner for the brokers of `--brokers`, without the cordoned ones. The controller refuses one that is not registered. */
async function plannerFor(client: Client, ids: readonly number[]): Promise<ReplicaPlanner> {
  const { brokers } = await client.admin.describeCluster({ includeFenced: true })
  const cordoned = await cordonStates(client, ids)
  const open = ids.filter((id) => cordoned.get(id) !== true)
  for (const id of ids) if (!open.includes(id)) note(`Broker ${id} is left out, because it is cordoned.`)
  return new ReplicaPlanner(
    brokers,
    open.map((id) => brokers.find((one) => one.id === id) ?? { id, rack: null }),
  )
}

async function cancellations(
  client: Client,
  topic: string,
  options: ReassignOptions,
): Promise<readonly PartitionMove[]> {
  const some =
    options.partition?.map(unsigned) ?? (await client.admin.reassignments(topic)).map(({ partition }) => partition)
  return some.map((partition) => ({ partition, replicas: null }))
}

async function wanted(client: Client, topic: string, options: ReassignOptions): Promise<readonly PartitionMove[]> {
  const { partition: named = [], brokers } = options
  if (brokers === undefined) return named.map(assignment)
  const only = named.map(unsigned)
  const ids = list(brokers)
  const { partitions } = await client.admin.describeTopic(topic)
  const under = new Map((await client.admin.reassignments(topic)).map((one) => [one.partition, one]))
  const strange = only.find((one) => partitions[one] === undefined)
  if (strange !== undefined)
    throw new KafkaError(
      ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      `topic ${topic} partition ${strange}`,
      'there is no such partition',
    )
  const chosen = partitions
    .filter(({ partition }) => only.length === 0 || only.includes(partition))
    .map(({ partition, replicas }) => {
      const moving = under.get(partition)
      return {
        partition,
        factor: moving === undefined ? replicas.length : moving.replicas.length - moving.removing.length,
      }
    })
  const assignments = (await plannerFor(client, ids)).distribute(chosen)
  return chosen.map(({ partition, factor }, at) => {
    const replicas = assignments[at] ?? null
    if (replicas !== null) return { partition, replicas }
    const available = factor > ids.length ? `only ${ids.length}` : 'too few that are not cordoned'
    throw new UsageError(
      `Partition ${partition} has ${countOf(factor, 'replica')}, but --brokers has ${available}.`,
      'Give at least that many brokers, or use --partition N=BROKERS to change the number of replicas.',
    )
  })
}

/** `0=4,5,6`. */
function assignment(text: string): PartitionMove {
  const [partition = '', brokers = ''] = text.split('=')
  if (!text.includes('='))
    throw new UsageError(`"${text}" has no brokers`, 'Use the form PARTITION=BROKERS, as in 0=1,2,3.')
  return { partition: unsigned(partition), replicas: list(brokers) }
}

function list(text: string): readonly number[] {
  const ids = text.split(',').map(unsigned)
  if (new Set(ids).size !== ids.length) throw new UsageError(`"${text}" lists a broker twice`, 'Give each broker once.')
  return ids
}

function unsigned(text: string): number {
  const trimmed = text.trim()
  if (!/^\d{1,9}$/.test(trimmed))
    throw new UsageError(`"${text}" is not a number`, 'Use partition numbers and broker ids.')
  return Number(trimmed)
}

function printReassignments(under: readonly Reassignment[], options: ReassignOptions): void {
  const only = options.partition?.map(unsigned)
  const shown = under.filter(({ partition }) => only === undefined || only.includes(partition))
  if (options.json === true) for (const one of shown) printJson(one)
  else if (shown.length === 0) printError('No reassignments are in progress.\n')
  else
    printTable(
      ['TOPIC', 'PARTITION', 'REPLICAS', 'ADDING', 'REMOVING'],
      shown.map(({ topic, partition, replicas, adding, removing }) => [
        topic,
        partition,
        replicas.join(','),
        adding.join(',') || '-',
        removing.join(',') || '-',
      ]),
    )
}
