import { fail, LOOKED_MS, type Migration } from './migration.ts'

const PARTITION = 1

/**
 * Checks that the migration stops copying a standalone consumer's offset from the source once that consumer has
 * committed an offset for the mirror.
 */
export async function moveConsumer(migration: Migration): Promise<void> {
  const group = 'reports'
  await commit(migration, { group, topic: migration.source, offset: 1_000_000 })
  const copied = await copiedOffset(migration, group)
  const [, end = 0] = await migration.listOffsets(migration.copy)
  if (copied > end) fail(`the group would resume at ${copied} in a copy that ends at ${end}`)
  await commit(migration, { group, topic: migration.copy, offset: 1 })
  await expectKept(migration, group)
}

/**
 * Checks that the migration leaves all of a group's offsets alone once the group has switched to the mirror. A group
 * has switched if it has had a member and has committed an offset for at least one mirror partition.
 */
export async function moveMember(migration: Migration): Promise<void> {
  const { client, mover } = migration
  const group = 'billing'
  await migration.retry('there is a record', () =>
    migration.producer.send({ topic: migration.source, partition: PARTITION, value: 'for the group' }),
  )
  await migration.caughtUp()
  await commit(migration, { group, topic: migration.source, offset: 1_000_000 })
  await copiedOffset(migration, group)
  // Subscribe to an unrelated topic. A member that read the mirror would recommit the migrated offset, and the
  // migration would treat that as a commit by the group.
  await migration.create({ name: 'invoices' })
  await migration.until('the group has had a member', async () => {
    const reader = client.consumer({ group, topics: ['invoices'], from: 'latest' })
    const read = reader[Symbol.asyncIterator]().next()
    await Promise.race([read.catch(() => undefined), mover.sleep(LOOKED_MS / 2)])
    await reader.close()
    return (await client.admin.groups.list()).some((listed) => listed.groupId === group && listed.protocolType !== '')
  })
  await migration.retry('the group has an offset of its own', () =>
    client.admin.groups.alterOffsets(group, [{ topic: migration.copy, partition: 1 - PARTITION, offset: 0 }]),
  )
  // The migration may have begun polling the source before the member joined. Let that poll finish, so that it cannot
  // see the next commit.
  await migration.cluster.healed
  await mover.sleep(LOOKED_MS)
  await expectKept(migration, group)
}

async function expectKept(migration: Migration, group: string): Promise<void> {
  const own = await copiedOffset(migration, group)
  await commit(migration, { group, topic: migration.source, offset: 0 })
  await migration.mover.sleep(LOOKED_MS)
  const now = await copiedOffset(migration, group)
  if (now !== own) fail(`group ${group} has advanced to ${own} in the copy, but is at ${now} again`)
}

async function commit(
  migration: Migration,
  { group, topic, offset }: { readonly group: string; readonly topic: string; readonly offset: number },
): Promise<void> {
  await migration.retry('the group has an offset', () =>
    migration.client.admin.groups.alterOffsets(group, [{ topic, partition: PARTITION, offset }]),
  )
}

/** Waits until the group has a committed offset for the mirror topic. */
async function copiedOffset(migration: Migration, group: string): Promise<number> {
  let offset = -1
  await migration.until('the offset is copied', async () => {
    const all = await migration.client.admin.groups.offsets(group)
    offset = all.find(({ topic, partition }) => topic === migration.copy && partition === PARTITION)?.offset ?? -1
    return offset >= 0
  })
  return offset
}
