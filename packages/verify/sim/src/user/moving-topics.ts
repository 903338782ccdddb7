import { Draw, ZERO_UUID } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { migrateLiveSource } from './live-source.ts'
import { fail, LOOKED_MS, Migration, parsePartition } from './migration.ts'
import { isSourceBehavior, drawMigrationPlan, type Hazard } from '../run/scenarios/migration-plan.ts'
import { moveConsumer, moveMember } from './moving-groups.ts'
import type { SimulatedCluster } from './user-workload.ts'

/** A time shortly before the plan kills the source's leader. */
const BEFORE_ELECTION_MS = 19_000

/**
 * Mirrors a topic within one cluster, while programs write to the source topic and nodes fail. The mirror is then
 * promoted, and the programs switch to it.
 *
 * The mirror must have the source's records at the same offsets, plus every record acknowledged after the promotion.
 * The migration must not overwrite offsets that a group has committed for the mirror.
 */
export function migrationWorkload(
  seed: number,
  brokers: readonly number[],
): (cluster: SimulatedCluster) => Promise<void> {
  const draw = new Draw(new SeededRandom(`migration/${seed}`))
  const plan = drawMigrationPlan(seed)
  const { trap } = plan
  return async (cluster) => {
    const mover = cluster.startProcess('mover')
    await cluster.createTopic('others')
    await cluster.send('others', 0, 'what is not moved')
    await mover.run(async () => {
      const client = mover.client()
      const migration = new Migration({ draw, mover, client, cluster }, plan)
      if (isSourceBehavior(trap)) await migrateLiveSource(migration, trap, brokers)
      else if (trap === 'source loses an election') await loseElection(migration, brokers)
      else if (trap === 'producers have the same ids') await repeatSequences(migration)
      else {
        await begin(migration)
        await (trap === 'source is replaced' ? replaceSource(migration) : finish(migration, trap))
      }
      await client.close()
    })
  }
}

/**
 * Makes a producer write to the mirror with the same producer ID, epoch and sequence numbers that it used for the
 * source.
 */
async function repeatSequences(migration: Migration): Promise<void> {
  await migration.create({ name: migration.source })
  await migration.writeToEach(migration.source)
  await migration.begin()
  await migration.promote(0, null)
  await migration.writeToEach(migration.copy)
  await migration.write(migration.copy, migration.draw.between(5, 40))
  await migration.cluster.healed
  await migration.check()
}

async function begin(migration: Migration): Promise<void> {
  const { draw } = migration
  await migration.create({ name: migration.source })
  await migration.write(migration.source, draw.pick([1, 3, 60]))
  await (draw.chance(30) ? beginSecond(migration) : migration.begin())
  if (draw.chance(60)) await migration.write(migration.source, draw.between(1, 80))
  if (draw.chance(40)) await migration.deleteSome()
  if (draw.chance(40)) await migration.write(migration.source, draw.between(1, 40))
}

/**
 * Starts two mirrors of the same source, the second after the first has had a head start. A throttle stalls both
 * mirrors, so that they resume at the same moment when it is lifted.
 */
async function beginSecond(migration: Migration): Promise<void> {
  await migration.write(migration.source, 30, 0)
  await migration.limitSpeed('1')
  await migration.begin('earlier.')
  await migration.mover.sleep(3_000)
  await migration.write(migration.source, 10, 0)
  await migration.begin()
  await migration.mover.sleep(3_000)
  await migration.limitSpeed(null)
}

async function finish(migration: Migration, trap: Hazard): Promise<void> {
  const { draw, cluster } = migration
  const has = (hazard: Hazard): boolean => trap === hazard || draw.chance(20)
  if (draw.chance(50)) {
    await cluster.healed
    await migration.compareViews()
  }
  if (has('groups move')) {
    await moveConsumer(migration)
    await moveMember(migration)
  }
  // These cases depend on timing, so wait for the faults to end. A fault could stall the producer for the whole time
  // that the promotion watches the source for writes. It could also delay the promotion until the risk of losing
  // records has passed.
  const [isSlow, isOpen, isLeft] = [has('copy is slow'), has('transaction is open'), has('producer is left behind')]
  if (isLeft || trap === 'copy is slow' || trap === 'transaction is open') await cluster.healed
  if (isSlow) await fallBehind(migration)
  if (isOpen) await leaveTransaction(migration)
  const forgotten = isLeft ? migration.write(migration.source, draw.between(30, 80), 500) : null
  await migration.promote(isLeft ? 3_000 : draw.pick([0, 3_000]), forgotten)
  await migration.write(migration.copy, draw.between(5, 40))
  await cluster.healed
  await migration.check()
}

/** Throttles the mirror, so that the source may delete records that have not been mirrored yet. */
async function fallBehind(migration: Migration): Promise<void> {
  const { draw, mover } = migration
  await migration.limitSpeed('200')
  await mover.sleep(2_000)
  await migration.write(migration.source, 120, 0)
  if (draw.chance(50)) await migration.deleteSome()
}

/** Kills a program during a transaction, which stays open until the coordinator aborts it. */
async function leaveTransaction({ cluster, source }: Migration): Promise<void> {
  const dying = cluster.startProcess('dying')
  const producer = dying.client().producer({ transactionalId: 'dying', transactionTimeoutMs: 15_000 })
  const sent = Promise.withResolvers<void>()
  const transaction = dying.run(() =>
    producer.transaction(async (tx) => {
      await tx.send({ topic: source, partition: 0, value: 'never committed' })
      sent.resolve()
      await dying.sleep(1_000_000)
    }),
  )
  transaction.catch(() => sent.resolve())
  await sent.promise
  dying.kill()
}

/**
 * Erases the source's topic ID from the mirror's config, then replaces the source with a new topic of the same name.
 * Even without the ID, the mirror must not copy the new topic's records.
 */
async function replaceSource(migration: Migration): Promise<void> {
  const { client, mover, draw, cluster } = migration
  await cluster.healed
  await migration.caughtUp()
  const withoutId = { 'mirror.source': `${ZERO_UUID}:${migration.source}` }
  await migration.retry('the copy knows no id', () => client.admin.alterTopicConfigs(migration.copy, withoutId))
  const before = await migration.read(migration.copy, false)
  await migration.until('the source is gone', async () => {
    await client.admin.deleteTopic(migration.source).catch(() => undefined)
    return (await client.admin.listTopics()).every(({ name }) => name !== migration.source)
  })
  await migration.create({ name: migration.source })
  await migration.write(migration.source, draw.between(1, 200))
  await mover.sleep(LOOKED_MS)
  // Skip empty partitions: with neither records nor a topic ID, the mirror cannot tell the two topics apart.
  const known = new Set([...before.keys()].map(parsePartition))
  for (const [position, value] of await migration.read(migration.copy, false))
    if (known.has(parsePartition(position)) && before.get(position) !== value)
      fail(`the copy has ${value} of another topic at ${position}`)
}

/**
 * Makes the source lose records in an unclean election. The plan kills the follower (`second`) and later the leader
 * (`first`). The follower is then elected and writes different records at the lost offsets.
 *
 * Meanwhile, one mirror partition keeps its leader and the other gets a new leader. A mirror partition that has copied
 * lost records must not append the source's new records after them.
 */
async function loseElection(
  migration: Migration,
  [first = 0, second = 0, third = 0]: readonly number[],
): Promise<void> {
  const configs = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
  await migration.create({ name: migration.source, assignments: [0, 1].map(() => [first, second]), configs })
  const assignments = [
    [third, first, second],
    [first, third, second],
  ]
  await migration.create({
    name: migration.copy,
    assignments,
    configs: { ...configs, 'mirror.source': `${ZERO_UUID}:${migration.source}` },
  })
  const acknowledged = await writeThroughElection(migration)
  await migration.mover.sleep(LOOKED_MS)
  const source = await migration.read(migration.source, false)
  const copy = await migration.read(migration.copy, false)
  const lostAt = new Map<string, string>()
  for (const [position, value] of copy) {
    const lost = lostAt.get(parsePartition(position))
    if (source.get(position) !== value) lostAt.set(parsePartition(position), lost ?? position)
    else if (lost !== undefined)
      fail(`the source has lost ${lost}, but the copy continues with ${value} at ${position}`)
  }
  // Also compare the mirror with the acknowledged records. Comparing it with the source is not enough, because a second
  // unclean election can bring the lost records back.
  for (const [position, value] of acknowledged)
    if ((copy.get(position) ?? value) !== value) lostAt.set(parsePartition(position), position)
  for (const position of source.keys())
    if (!lostAt.has(parsePartition(position)) && !copy.has(position))
      fail(`${position} is not copied, although nothing is lost`)
}

/**
 * Writes to the source during the unclean election, and returns the position and value of each acknowledged record.
 *
 * The election truncates both source partitions to below the mirror's end offset. One partition is refilled past that
 * offset immediately, and the other only at the end. The mirror is throttled, so that it does not fetch again until the
 * first partition has been refilled.
 */
async function writeThroughElection(migration: Migration): Promise<readonly (readonly [string, string])[]> {
  const { client, cluster, draw, mover } = migration
  const producer = client.producer({ idempotent: false, deliveryTimeoutMs: 120_000 })
  const quick = draw.pick([0, 1])
  const slowed = mover.sleep(BEFORE_ELECTION_MS).then(() => migration.limitSpeed('1'))
  let [sent, highest, isHealed] = [0, -1, false]
  void cluster.healed.then(() => (isHealed = true))
  const acknowledged: [string, string][] = []
  const send = async (partition: number): Promise<number> => {
    const value = `value ${++sent}`
    const written = await producer.send({ topic: migration.source, partition, value }).catch(() => null)
    if (written !== null) acknowledged.push([`${partition}/${written.offset}`, value])
    return written?.offset ?? highest + 1
  }
  const grow = async (partition: number): Promise<void> => {
    for (let records = 0; records < 70; records++) await send(partition)
  }
  for (;;) {
    const [offset] = await Promise.all([send(0), send(1)])
    if (offset < highest) await grow(quick)
    highest = offset
    if (isHealed) break
    await mover.sleep(300)
  }
  await slowed
  await migration.limitSpeed(null)
  await mover.sleep(LOOKED_MS)
  await grow(1 - quick)
  return acknowledged
}
