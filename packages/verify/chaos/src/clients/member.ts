import type { RebalanceEvent } from '@millrace/client'
import type { CommitLog } from './commit-log.ts'
import type { ReadRanges } from './read-ranges.ts'
import { pollsOf, take } from './reader.ts'
import { CLOSE, type Role, untilStopped } from './role.ts'
import { WRITES_TOPIC } from './topics.ts'

/** The mean time until a member leaves its group and joins again. */
const LIFE_MS = 60_000
const COMMIT_US = 500_000

export interface MemberStyle {
  readonly group: string
  readonly protocol: 'auto' | 'classic'
  readonly commits: CommitLog
}

/** Reads as a member of a group, and commits what it has read. */
export async function join(role: Role, style: MemberStyle): Promise<void> {
  const ranges = pollsOf(role.recorder, role.name)
  await untilStopped(role, async () => {
    const client = role.connect()
    try {
      await readAsMember(role, { ...style, ranges, client })
    } finally {
      await client.close(CLOSE)
    }
  })
  ranges.end()
}

interface Membership extends MemberStyle {
  readonly ranges: ReadRanges
  readonly client: ReturnType<Role['connect']>
}

async function readAsMember(role: Role, { group, protocol, commits, ranges, client }: Membership): Promise<void> {
  const { names, draw, recorder } = role
  const consumer = client.consumer({
    group: names.real(group),
    topics: [names.real(WRITES_TOPIC)],
    protocol,
    commit: 'manual',
    committedOnly: false,
    sessionTimeoutMs: 10_000,
    onRebalance: (event) => claim(role, { group, ranges, event }),
    signal: AbortSignal.any([role.signal, AbortSignal.timeout(draw.around(LIFE_MS))]),
  })
  let committedUs = recorder.nowUs()
  for await (const batch of consumer.batches()) {
    take(role, ranges, batch)
    if (recorder.nowUs() - committedUs < COMMIT_US) continue
    committedUs = recorder.nowUs()
    // The member may have been removed from the group. It then rejoins automatically.
    await commits
      .follow(role, group, () => consumer.commit())
      .catch((error: unknown) => recorder.trouble(role.name, error))
  }
}

interface Rebalance {
  readonly group: string
  readonly ranges: ReadRanges
  readonly event: RebalanceEvent
}

/** From now on the member considers the partitions its own. It reads them from the committed offset on. */
function claim({ recorder, names, name: client }: Role, { group, ranges, event }: Rebalance): void {
  const nowUs = recorder.nowUs()
  for (const { topic, partition } of event.assigned) {
    const place = { topic: names.plain(topic), partition }
    ranges.moved(place)
    recorder.history.push({
      ...place,
      client,
      kind: 'claim',
      invokedUs: nowUs,
      endedUs: nowUs,
      outcome: 'ok',
      values: [],
      group,
      generation: event.generation,
      owner: event.memberId,
    })
  }
}
