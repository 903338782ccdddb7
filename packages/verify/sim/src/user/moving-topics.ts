import { Draw, ZERO_UUID } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { moveLivingSource } from './living-source.ts'
import { broken, LOOKED_MS, Move, partitionOf } from './move.ts'
import { isHabit, movePlanOf, type Trap } from '../run/move-plan.ts'
import { moveConsumer, moveMember } from './moving-groups.ts'
import type { SimulatedCluster } from './user-workload.ts'

/** Shortly before the plan kills the leader of the source. */
const BEFORE_ELECTION_MS = 19_000

/**
 * A cluster copies one of its topics while programs write to it, and nodes fail. Then the copy is promoted, and the same programs write there. The copy must have the
 * records of its source at their offsets, and everything that it has acknowledged since. Groups keep the offsets that they commit themselves.
 */
export function movingTopics(seed: number, brokers: readonly number[]): (cluster: SimulatedCluster) => Promise<void> {
  const draw = new Draw(new SeededRandom(`migration/${seed}`))
  const plan = movePlanOf(seed)
  const { trap } = plan
  return async (cluster) => {
    const mover = cluster.startProcess('mover')
    await cluster.createTopic('others')
    await cluster.send('others', 0, 'what is not moved')
    await mover.run(async () => {
      const client = mover.client()
      const move = new Move({ draw, mover, client, cluster }, plan)
      if (isHabit(trap)) await moveLivingSource(move, trap, brokers)
      else if (trap === 'source loses an election') await loseElection(move, brokers)
      else if (trap === 'producers have the same ids') await repeatSequences(move)
      else {
        await begin(move)
        await (trap === 'source is replaced' ? replaceSource(move) : finish(move, trap))
      }
      await client.close()
    })
  }
}

/** The first batches that a producer writes to the copy have the id, the epoch and the sequence numbers of those that it wrote to the source. */
async function repeatSequences(move: Move): Promise<void> {
  await move.create({ name: move.source })
  await move.writeToEach(move.source)
  await move.begin()
  await move.promote(0, null)
  await move.writeToEach(move.copy)
  await move.write(move.copy, move.draw.between(5, 40))
  await move.cluster.healed
  await move.check()
}

async function begin(move: Move): Promise<void> {
  const { draw } = move
  await move.create({ name: move.source })
  await move.write(move.source, draw.pick([1, 3, 60]))
  await (draw.chance(30) ? beginSecond(move) : move.begin())
  if (draw.chance(60)) await move.write(move.source, draw.between(1, 80))
  if (draw.chance(40)) await move.deleteSome()
  if (draw.chance(40)) await move.write(move.source, draw.between(1, 40))
}

/** The source has another copy, which is further ahead. The throttle lets both resume at the same moment. */
async function beginSecond(move: Move): Promise<void> {
  await move.write(move.source, 30, 0)
  await move.limitSpeed('1')
  await move.begin('earlier.')
  await move.mover.sleep(3_000)
  await move.write(move.source, 10, 0)
  await move.begin()
  await move.mover.sleep(3_000)
  await move.limitSpeed(null)
}

async function finish(move: Move, trap: Trap): Promise<void> {
  const { draw, cluster } = move
  const has = (one: Trap): boolean => trap === one || draw.chance(20)
  if (draw.chance(50)) {
    await cluster.healed
    await move.compareViews()
  }
  if (has('groups move')) {
    await moveConsumer(move)
    await moveMember(move)
  }
  // Faults would hold up a program for longer than the promotion looks at the source, and the promotion for longer than the others last.
  const [isSlow, isOpen, isLeft] = [has('copy is slow'), has('transaction is open'), has('producer is left behind')]
  if (isLeft || trap === 'copy is slow' || trap === 'transaction is open') await cluster.healed
  if (isSlow) await fallBehind(move)
  if (isOpen) await leaveTransaction(move)
  const forgotten = isLeft ? move.write(move.source, draw.between(30, 80), 500) : null
  await move.promote(isLeft ? 3_000 : draw.pick([0, 3_000]), forgotten)
  await move.write(move.copy, draw.between(5, 40))
  await cluster.healed
  await move.check()
}

/** The throttle holds the copy back, and the source may delete what was not copied yet. */
async function fallBehind(move: Move): Promise<void> {
  const { draw, mover } = move
  await move.limitSpeed('200')
  await mover.sleep(2_000)
  await move.write(move.source, 120, 0)
  if (draw.chance(50)) await move.deleteSome()
}

/** A program dies in a transaction, which its coordinator aborts later. */
async function leaveTransaction({ cluster, source }: Move): Promise<void> {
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

/** Another topic has the name of the source, whose id the copy does not know. Its records must not get into the copy. */
async function replaceSource(move: Move): Promise<void> {
  const { client, mover, draw, cluster } = move
  await cluster.healed
  await move.caughtUp()
  const withoutId = { 'mirror.source': `${ZERO_UUID}:${move.source}` }
  await move.repeat('the copy knows no id', () => client.admin.alterTopicConfigs(move.copy, withoutId))
  const before = await move.read(move.copy, false)
  await move.until('the source is gone', async () => {
    await client.admin.deleteTopic(move.source).catch(() => undefined)
    return (await client.admin.listTopics()).every(({ name }) => name !== move.source)
  })
  await move.create({ name: move.source })
  await move.write(move.source, draw.between(1, 200))
  await mover.sleep(LOOKED_MS)
  // A copy without records and without an id has nothing by which it could tell the topics apart.
  const known = new Set([...before.keys()].map(partitionOf))
  for (const [place, value] of await move.read(move.copy, false))
    if (known.has(partitionOf(place)) && before.get(place) !== value)
      broken(`the copy has ${value} of another topic at ${place}`)
}

/**
 * The plan kills the second broker, and later the first one, which has led the source alone since. The second one is elected without these records, and gets
 * others at their offsets. One partition of the copy keeps its leader meanwhile, and one gets another. Neither may continue the lost records with new ones.
 */
async function loseElection(move: Move, [first = 0, second = 0, third = 0]: readonly number[]): Promise<void> {
  const configs = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
  await move.create({ name: move.source, assignments: [0, 1].map(() => [first, second]), configs })
  const assignments = [
    [third, first, second],
    [first, third, second],
  ]
  await move.create({
    name: move.copy,
    assignments,
    configs: { ...configs, 'mirror.source': `${ZERO_UUID}:${move.source}` },
  })
  const acknowledged = await writeThroughElection(move)
  await move.mover.sleep(LOOKED_MS)
  const source = await move.read(move.source, false)
  const copy = await move.read(move.copy, false)
  const lostAt = new Map<string, string>()
  for (const [place, value] of copy) {
    const lost = lostAt.get(partitionOf(place))
    if (source.get(place) !== value) lostAt.set(partitionOf(place), lost ?? place)
    else if (lost !== undefined) broken(`the source has lost ${lost}, but the copy continues with ${value} at ${place}`)
  }
  // A second unclean election can bring back what the first one has lost.
  for (const [place, value] of acknowledged)
    if ((copy.get(place) ?? value) !== value) lostAt.set(partitionOf(place), place)
  for (const place of source.keys())
    if (!lostAt.has(partitionOf(place)) && !copy.has(place)) broken(`${place} is not copied, although nothing is lost`)
}

/**
 * One partition of the source is longer than its copy again at once, the other one only in the end. The throttle hides the moment in which both are shorter.
 * Returns the place and value of each acknowledged record.
 */
async function writeThroughElection(move: Move): Promise<readonly (readonly [string, string])[]> {
  const { client, cluster, draw, mover } = move
  const producer = client.producer({ idempotent: false, deliveryTimeoutMs: 120_000 })
  const quick = draw.pick([0, 1])
  const slowed = mover.sleep(BEFORE_ELECTION_MS).then(() => move.limitSpeed('1'))
  let [sent, highest, isHealed] = [0, -1, false]
  void cluster.healed.then(() => (isHealed = true))
  const acknowledged: [string, string][] = []
  const send = async (partition: number): Promise<number> => {
    const value = `value ${++sent}`
    const written = await producer.send({ topic: move.source, partition, value }).catch(() => null)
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
  await move.limitSpeed(null)
  await mover.sleep(LOOKED_MS)
  await grow(1 - quick)
  return acknowledged
}
