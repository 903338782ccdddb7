import { broken, LOOKED_MS, type Move } from './move.ts'

const PARTITION = 1

/** A consumer without membership commits in the copy. It keeps that offset, whatever is committed for the source. */
export async function moveConsumer(move: Move): Promise<void> {
  const group = 'reports'
  await commit(move, { group, topic: move.source, offset: 1_000_000 })
  const copied = await copiedOffset(move, group)
  const [, end = 0] = await move.endsOf(move.copy)
  if (copied > end) broken(`the group would resume at ${copied} in a copy that ends at ${end}`)
  await commit(move, { group, topic: move.copy, offset: 1 })
  await expectKept(move, group)
}

/** A group that has had a member in the copy, and has an offset of its own in one partition, keeps those of all partitions there. */
export async function moveMember(move: Move): Promise<void> {
  const { client, mover } = move
  const group = 'billing'
  await move.repeat('there is a record', () =>
    move.producer.send({ topic: move.source, partition: PARTITION, value: 'for the group' }),
  )
  await move.caughtUp()
  await commit(move, { group, topic: move.source, offset: 1_000_000 })
  await copiedOffset(move, group)
  await move.until('the group has had a member', async () => {
    const reader = client.consumer({ group, topics: [move.copy], from: 'latest' })
    const read = reader[Symbol.asyncIterator]().next()
    await Promise.race([read.catch(() => undefined), mover.sleep(LOOKED_MS / 2)])
    await reader.close()
    return (await client.admin.groups.list()).some((one) => one.groupId === group && one.protocolType !== '')
  })
  await move.repeat('the group has an offset of its own', () =>
    client.admin.groups.alterOffsets(group, [{ topic: move.copy, partition: 1 - PARTITION, offset: 0 }]),
  )
  // A poll of the source that began before the member joined must not find the next commit.
  await move.cluster.healed
  await mover.sleep(LOOKED_MS)
  await expectKept(move, group)
}

async function expectKept(move: Move, group: string): Promise<void> {
  const own = await copiedOffset(move, group)
  await commit(move, { group, topic: move.source, offset: 0 })
  await move.mover.sleep(LOOKED_MS)
  const now = await copiedOffset(move, group)
  if (now !== own) broken(`group ${group} has advanced to ${own} in the copy, but is at ${now} again`)
}

async function commit(
  move: Move,
  { group, topic, offset }: { readonly group: string; readonly topic: string; readonly offset: number },
): Promise<void> {
  await move.repeat('the group has an offset', () =>
    move.client.admin.groups.alterOffsets(group, [{ topic, partition: PARTITION, offset }]),
  )
}

/** Waits until the group has an offset in the copy. */
async function copiedOffset(move: Move, group: string): Promise<number> {
  let offset = -1
  await move.until('the offset is copied', async () => {
    const all = await move.client.admin.groups.offsets(group)
    offset = all.find(({ topic, partition }) => topic === move.copy && partition === PARTITION)?.offset ?? -1
    return offset >= 0
  })
  return offset
}
