import type { Client } from '@millrace/client'
import { COPIES_TOPIC, type FinalLog, nameOf, type Place, TRANSFERS_TOPIC } from '@millrace/history-checker'
import { readCommittedOffsets } from './committed-offsets.ts'
import { COPIERS } from './copier.ts'
import { ReadRanges } from './read-ranges.ts'
import { type Following, pollsOf, startOf, take } from './reader.ts'
import { CLOSE, pause, type Role } from './role.ts'
import { placesOf, QUICK_TOPIC, WRITES_TOPIC } from './topics.ts'
import type { NamedValue } from './values.ts'

const AGAIN_MS = 250
const OPEN_STATES = ['Ongoing', 'PrepareCommit', 'PrepareAbort']

/** The cluster was healed, but something could not be read in time. */
export class UnreadableError extends Error {}

/** A coordinator responds once a transaction is decided and writes its markers afterwards, so a short delay is not an error. */
class StillOpen extends Error {}

/**
 * Reads everything from the log start on as new clients. Until the signal of the role is aborted it retries failed reads, then it rejects with
 * {@link UnreadableError}. What was read until then is in the history.
 */
export async function readEverything(role: Role, groups: readonly string[]): Promise<void> {
  const client = role.connect()
  try {
    await Promise.all([
      readWrites(role, client),
      readLedger(role, client),
      ...groups.map((group) =>
        untilDone(role, `the offsets of group ${group}`, () =>
          readCommittedOffsets(role, { client, group, final: true }),
        ),
      ),
    ])
  } finally {
    await client.close(CLOSE)
  }
}

/** Retries a step until it succeeds. */
async function untilDone<T>(role: Role, what: string, step: () => Promise<T>): Promise<T> {
  let last: Error | null = null
  while (!role.signal.aborted)
    try {
      return await step()
    } catch (error) {
      // The timeout itself is not the cause to report.
      if (role.signal.aborted) break
      last = error as Error
      if (!(error instanceof StillOpen)) role.recorder.trouble(role.name, error)
      await pause(role, AGAIN_MS)
    }
  const why = last === null ? '' : `: ${last.message}`
  throw new UnreadableError(`${what} could not be read in time${why}`, { cause: last })
}

async function readWrites(role: Role, client: Client): Promise<void> {
  const { recorder, name } = role
  const places = placesOf(WRITES_TOPIC, QUICK_TOPIC)
  await untilDone(role, 'the log starts', async () => {
    const invokedUs = recorder.nowUs()
    const starts = await client.admin.partitionOffsets(
      places.map((place) => realPlace(role, place)),
      'earliest',
    )
    places.forEach((place, at) => {
      const answer = starts[at] ?? null
      if (answer === null) throw new Error(`${nameOf(place)} has no leader`)
      const times = { invokedUs, endedUs: recorder.nowUs() }
      recorder.add({
        ...place,
        ...times,
        client: name,
        kind: 'lookup',
        asked: 'earliest',
        answer,
        values: [],
        final: true,
      })
    })
  })
  const ends = acknowledgedEnds(role)
  const ranges = pollsOf(recorder, name, { final: true })
  try {
    await Promise.all(
      places.map((place) =>
        untilDone(role, nameOf(place), async () => {
          const read = await readToEnd(role, client, { places: [place], ranges, committedOnly: false })
          const end = ends.get(nameOf(place)) ?? 0
          if (read < end) throw new Error(`it ends at offset ${read}, but records up to ${end} were acknowledged`)
        }),
      ),
    )
  } finally {
    ranges.end()
  }
}

/** For each partition the offset after the last record that all in-sync replicas have acknowledged. */
function acknowledgedEnds({ recorder }: Role): ReadonlyMap<string, number> {
  const ends = new Map<string, number>()
  for (const operation of recorder.history) {
    const { kind, acks, outcome, values } = operation
    if (kind !== 'send' || acks !== -1 || outcome !== 'ok') continue
    const name = nameOf(operation)
    ends.set(name, Math.max(ends.get(name) ?? 0, (values.at(-1)?.offset ?? -1) + 1))
  }
  return ends
}

/** Reads the committed transfers and copies once no transaction is open, and then the offsets of the copiers, which no transaction can change any more. */
async function readLedger(role: Role, client: Client): Promise<void> {
  const { names, recorder } = role
  const { ledger } = recorder
  await untilDone(role, 'the outcome of all transactions', async () => {
    const open = await client.admin.transactions.list({ states: OPEN_STATES })
    const own = open.find(({ transactionalId }) => transactionalId.startsWith(names.prefix))
    if (own !== undefined) throw new StillOpen(`${own.transactionalId} is in state ${own.state}`)
  })
  const places = placesOf(TRANSFERS_TOPIC, COPIES_TOPIC)
  const logs = await Promise.all(
    places.map((place) => untilDone(role, nameOf(place), () => readCommittedLog(role, client, place))),
  )
  const offsets = await untilDone(role, 'the offsets of the copiers', () =>
    client.admin.groups.offsets(names.real(COPIERS)),
  )
  const copiedUpTo = placesOf(TRANSFERS_TOPIC).map(
    ({ partition }) => offsets.find((one) => one.partition === partition)?.offset ?? -1,
  )
  Object.assign(ledger, { finalLogs: logs, copiedUpTo })
}

async function readCommittedLog(role: Role, client: Client, place: Place): Promise<FinalLog> {
  const values: NamedValue[] = []
  const ranges = new ReadRanges(role.recorder.nowUs, (range) => values.push(...range.values))
  const lastStableOffset = await readToEnd(role, client, { places: [place], ranges, committedOnly: true })
  ranges.end()
  const [highWatermark = null] = await client.admin.partitionOffsets([realPlace(role, place)], 'latest')
  if (highWatermark === null) throw new Error('it has no leader')
  if (lastStableOffset < highWatermark)
    throw new Error(`its last stable offset is ${lastStableOffset}, but its high watermark is ${highWatermark}`)
  return { ...place, values, lastStableOffset, highWatermark }
}

/** Reads one partition up to its current end, and returns the offset there. */
async function readToEnd(role: Role, client: Client, following: Following): Promise<number> {
  const { signal } = role
  const consumer = client.consumer({ ...startOf(role, following), until: 'end', signal })
  for await (const batch of consumer.batches()) take(role, following.ranges, batch)
  signal.throwIfAborted()
  return consumer.position[0]?.offset ?? 0
}

function realPlace({ names }: Role, { topic, partition }: Place): Place {
  return { topic: names.real(topic), partition }
}
