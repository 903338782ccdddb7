import type { Client } from '@millrace/client'
import { CLOSE, pause, type Role, untilStopped } from './role.ts'
import { placesOf, WRITES_TOPIC } from './topics.ts'

const PAUSE_MS = 1_000

/** Polls the committed offsets of a group, which must never decrease. */
export async function watchCommitted(role: Role, group: string): Promise<void> {
  const client = role.connect()
  await untilStopped(role, async () => {
    await readCommittedOffsets(role, { client, group, final: false })
    await pause(role, PAUSE_MS)
  })
  await client.close(CLOSE)
}

export interface CommittedQuestion {
  readonly client: Client
  readonly group: string
  /** Whether this is the final read, by a new client. */
  readonly final: boolean
}

/** Adds the committed offset of each partition to the history; -1 if there is none. */
export async function readCommittedOffsets(
  { recorder, names, name }: Role,
  { client, group, final }: CommittedQuestion,
): Promise<void> {
  const invokedUs = recorder.nowUs()
  const found = await client.admin.groups.offsets(names.real(group))
  const times = { invokedUs, endedUs: recorder.nowUs() }
  const answers = new Map(found.map(({ topic, partition, offset }) => [`${names.plain(topic)} ${partition}`, offset]))
  for (const place of placesOf(WRITES_TOPIC)) {
    const answer = answers.get(`${place.topic} ${place.partition}`) ?? -1
    recorder.add({ ...place, ...times, client: name, kind: 'committed', values: [], group, answer, final })
  }
}
