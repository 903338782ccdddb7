// A randomized test of backpressure. Many clients send requests in small pieces, and are delayed by quotas, slow disks,
// lagging followers, group rebalances and full sockets.
import { createHash } from 'node:crypto'
import { Draw, overrideLimits } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { FetchApi, JoinGroupApi, ProduceApi } from '@millrace/protocol'
import { maxTimestamp } from '@millrace/records'
import { expect, inject, test } from 'vitest'
import type { ServingListener } from '../../src/kafka-listener.ts'
import { type GroupHarness, groupHarness, joinRequest, NOT_JOINED } from '../fake-groups.ts'
import type { FakeReplica } from '../fake-replica.ts'
import { batch, fetchRequest, NOW, produceRequest } from '../harness.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 25 * inject('depth') }, (_, at) => FIRST + at)
const STEP_MS = 100
const FAULTY_STEPS = 300
/**
 * The maximum number of steps that the well-behaved client's large request may wait, while the other clients take turns
 * exceeding the request budget.
 */
const BYSTANDER_STEPS = 100
const HEALED_STEPS = 6000
/** Data that stays above the test's `syncCompressedBytes` when compressed, so it is decompressed on another thread. */
const NOISE = createHash('shake256', { outputLength: 6000 }).digest('hex')
const VALUES = ['small', NOISE, 'v'.repeat(90_000)]

/** A client with its own topic, and a model of the results that it expects. */
class Client {
  readonly replica: FakeReplica
  hasLeft = false
  unanswered = 0
  private readonly name: string
  private readonly draw: Draw
  private readonly connection: ReturnType<GroupHarness['connect']>
  /** The requests sent so far. `end` is the stream position at which a request is complete and must be processed. */
  private readonly sent: { readonly kind: 'produce' | 'join'; readonly id: number; readonly end: number }[] = []
  private readonly chunkEnds: number[] = [0]
  private sentBytes = 0

  constructor(of: GroupHarness, draw: Draw, name: string, clientId: string) {
    this.name = name
    this.draw = draw
    this.replica = of.broker.topic(name)[0] as FakeReplica
    this.connection = of.connect()
    this.connection.clientId = clientId
  }

  get end(): ReturnType<GroupHarness['connect']>['end'] {
    return this.connection.end
  }

  /** Whether the client has no outstanding requests, or has disconnected. */
  get isServed(): boolean {
    return this.hasLeft || this.unanswered + this.end.undelivered === 0
  }

  /** Returns the ids of the requests of this kind that the node has fully received. */
  arrived(kind: 'produce' | 'join'): number[] {
    const arrivedBytes = this.chunkEnds.at(-1 - this.end.undelivered) as number
    return this.sent.filter((request) => request.kind === kind && request.end <= arrivedBytes).map(({ id }) => id)
  }

  act(): void {
    const { draw, replica, end } = this
    const action = draw.weighted({ send: 12, leave: 1, stall: 1, read: 2, lag: 2, replicate: 1, slowDisk: 2 })
    if (action === 'send' || action === 'leave')
      this.send(Array.from({ length: draw.between(1, 5) }, () => this.anyRequest()))
    if (action === 'leave') {
      this.hasLeft = true
      end.hangUp()
    } else if (action === 'stall') end.stalled = true
    else if (action === 'read') end.drain()
    else if (action === 'lag') replica.hasNoFollowers = false
    else if (action === 'replicate') replica.replicate()
    else if (action === 'slowDisk') replica.behind ??= []
  }

  produce(acks: number, value: string): Uint8Array {
    const id = this.sent.length
    const codec = value === NOISE ? 'gzip' : 'none'
    const records = batch([value], { codec, timestamps: [NOW + id] })
    const frame = this.connection.frame(ProduceApi, 9, produceRequest(this.name, records, { acks, timeoutMs: 60_000 }))
    this.sent.push({ kind: 'produce', id, end: this.sentBytes + frame.length })
    if (acks === 0) this.connection.forgetLast()
    return this.counted(frame, acks === 0 ? 0 : 1)
  }

  send(frames: readonly Uint8Array[]): void {
    const bytes = Buffer.concat(frames)
    const start = this.sentBytes - bytes.length
    for (let at = 0; at < bytes.length;) {
      const chunk = bytes.subarray(at, at + this.draw.pick([7, 3000, 65_536, 65_536]))
      this.chunkEnds.push(start + (at += chunk.length))
      this.end.send(chunk)
    }
  }

  step(): void {
    if (this.draw.chance(30)) {
      const { behind } = this.replica
      this.replica.behind = null
      for (const proceed of behind ?? []) proceed()
    }
    if (this.hasLeft) return
    this.end.deliver()
    if (this.end.written.length > 0) this.unanswered -= this.connection.receive().length
  }

  private anyRequest(): Uint8Array {
    const { draw, connection, name } = this
    const kind = draw.weighted({ produce: 6, fetch: 2, join: 1 })
    if (kind === 'produce') return this.produce(draw.pick([0, 0, 1, -1]), draw.pick(VALUES))
    if (kind === 'fetch') {
      const change = { maxWaitMs: draw.pick([0, 500, 500, 15_000]), minBytes: draw.pick([1, 1_000_000]) }
      return this.counted(connection.frame(FetchApi, 11, fetchRequest([{ topic: name, maxBytes: 20_000 }], change)), 1)
    }
    const id = this.sent.length
    const frame = connection.frame(JoinGroupApi, 9, joinRequest(name, String(id), draw.pick([10, 100_000])))
    this.sent.push({ kind, id, end: this.sentBytes + frame.length })
    return this.counted(frame, 1)
  }

  private counted(frame: Uint8Array, responses: number): Uint8Array {
    this.sentBytes += frame.length
    this.unanswered += responses
    return frame
  }
}

/**
 * Runs random clients whose waiting requests never complete, and checks that a well-behaved client (`bystander`) is
 * still served.
 */
function runWithHolds({ world }: GroupHarness, draw: Draw, clients: readonly Client[], bystander: Client): void {
  let askedAt = 0
  for (let step = 0; step < FAULTY_STEPS; step++) {
    const client = draw.pick(clients)
    if (!client.hasLeft && draw.chance(40)) client.act()
    if (bystander.unanswered === 0 && step - askedAt >= 20) {
      bystander.send([bystander.produce(1, VALUES[2] as string)])
      askedAt = step
    }
    world.time.pass(STEP_MS)
    for (const participant of [...clients, bystander]) participant.step()
    if (step - askedAt > BYSTANDER_STEPS) throw new Error(`the request of step ${askedAt} waits for other clients`)
  }
}

/** Whether the request budget drains while clients remain blocked and send no new requests. */
function emptiesBudget({ world, listener }: GroupHarness, clients: readonly Client[]): boolean {
  for (let step = 0; step < FAULTY_STEPS; step++) {
    world.time.pass(STEP_MS)
    if ((listener as ServingListener).requestBudget.used === 0) return true
    for (const client of clients) client.step()
  }
  return false
}

/**
 * Removes every cause of delay except quotas, and lets the clients finish. Returns the members whose JoinGroup reached
 * the coordinator.
 */
function runHealed({ world, groups, listener }: GroupHarness, clients: readonly Client[]): string[] {
  const { requestBudget } = listener as ServingListener
  const joined: string[] = []
  for (let step = 0; step < HEALED_STEPS; step++) {
    while (groups.asked.length > 0) {
      const { groupId, memberId } = groups.answer('joinGroup', NOT_JOINED)
      joined.push(`${groupId}/${memberId}`)
    }
    for (const { replica, end, hasLeft } of clients) {
      replica.replicate()
      if (end.stalled && !hasLeft) end.drain()
    }
    world.time.pass(STEP_MS)
    for (const client of clients) client.step()
    if (
      clients.every(({ isServed }) => isServed) &&
      requestBudget.used + requestBudget.waitingBytes === 0 &&
      groups.asked.length === 0
    )
      break
  }
  return joined
}

/** Makes some requests use up a turn, and has a state budget refuse some joins. */
function disturbRequests({ world, listener, groups }: GroupHarness, draw: Draw): void {
  const serving = listener as ServingListener
  const [accept, submit] = [serving.accept.bind(serving), groups.submit.bind(groups)]
  serving.accept = (connection, frame) => {
    world.time.sleep(draw.pick([0, 0, 1, 5]))
    accept(connection, frame)
  }
  groups.submit = (call) => {
    if (draw.chance(50)) call.client?.refused?.()
    return submit(call)
  }
}

test.each(SEEDS)(
  'whole requests are carried out once and in order, and open connections are answered: seed %i',
  (seed) => {
    using _ = overrideLimits({ syncCompressedBytes: 4096 })
    const draw = new Draw(new SeededRandom(`random clients ${seed}`))
    const of = groupHarness({ properties: { 'queued.max.request.bytes': draw.pick(['50000', '300000', '5000000']) } })
    of.broker.image.limit({ clientId: 'limited' }, { producer_byte_rate: 20_000, consumer_byte_rate: 20_000 })
    disturbRequests(of, new Draw(new SeededRandom(`disturbances ${seed}`)))
    const clients = Array.from(
      { length: 12 },
      (_, at) => new Client(of, draw, `c${at}`, draw.pick(['limited', 'free'])),
    )
    const bystander = new Client(of, draw, 'bystander', 'free')
    runWithHolds(of, draw, clients, bystander)
    expect(emptiesBudget(of, [...clients, bystander])).toBe(true)
    const joined = runHealed(of, [...clients, bystander])

    for (const client of [...clients, bystander]) {
      const { topic, batches } = client.replica
      const written = batches.map((stored) => maxTimestamp(stored, 0) - NOW)
      expect({ topic, written }).toEqual({ topic, written: client.arrived('produce') })
      const members = joined.filter((memberId) => memberId.startsWith(`${topic}/`))
      expect(members).toEqual(client.arrived('join').map((id) => `${topic}/${id}`))
      expect({ topic, isServed: client.isServed }).toEqual({ topic, isServed: true })
    }
    const { requestBudget, responseBudget } = of.listener as ServingListener
    expect([requestBudget.used, requestBudget.waitingBytes, responseBudget.used]).toEqual([0, 0, 0])
    // The test delays requests on purpose, so warnings about slow requests are expected.
    expect(of.world.log.lines.filter(({ event }) => event !== 'slow request')).toEqual([])
  },
)
