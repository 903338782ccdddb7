// Runs a program of consumer-program.ts, and records its deliveries, commits, events and errors.
import { setTimeout as sleep } from 'node:timers/promises'
import type { TestCluster } from '@millrace/testing'
import type { Consumer, EachBatchPayload, EachMessagePayload } from 'kafkajs'
import { type Action, type ConsumerProgram, RETRIES, type Round } from './consumer-program.ts'
import { areMarkersWritten, createKafka, GROUP_TIMES, type Library } from './libraries.ts'
import { Transcript } from './transcript.ts'

const ERRORS = {
  retriable: new Error('the database is down'),
  'non-retriable': Object.assign(new Error('the order is invalid'), { retriable: false }),
  TypeError: new TypeError('the handler has a bug'),
}
const ABORT = new Error('abort the transaction')
const TIMESTAMP = Date.now()
const PAUSE_MS = 30

export class ConsumerRun {
  private readonly cluster: TestCluster
  private readonly program: ConsumerProgram
  /** The topic's name, which is also the group's name. */
  private readonly topic: string
  private readonly transcript: Transcript
  private readonly consumer: Consumer
  private round: Round
  private readonly unfinished = new Set<number>()
  private readonly performed = new Map<Action, number>()
  /** The functions that resume paused partitions. */
  private readonly paused = new Map<number, () => void>()
  private readonly background: Promise<unknown>[] = []
  /**
   * True from a seek until the next batch. Commit events are ignored meanwhile, because the two libraries store the
   * same offset but report it differently.
   */
  private isSeeking = false

  constructor(library: Library, cluster: TestCluster, topic: string, program: ConsumerProgram) {
    this.cluster = cluster
    this.program = program
    this.topic = topic
    this.round = program.rounds[0] as Round
    this.transcript = new Transcript(library)
    const restartOnFailure = async ({ name }: Error): Promise<boolean> => {
      this.transcript.add('events', 'restartOnFailure', name)
      return this.round.restartOnFailure
    }
    this.consumer = createKafka(library, cluster).consumer({
      ...GROUP_TIMES,
      groupId: topic,
      readUncommitted: program.readUncommitted,
      retry: { retries: RETRIES, initialRetryTime: 5, restartOnFailure },
    })
    this.recordEvents()
  }

  async run(): Promise<Transcript> {
    const { topic, transcript } = this
    const { admin } = this.cluster.client
    await admin.createTopic({ name: topic, partitions: this.program.partitions })
    // Load the coordinator first, because the consumer has too few retries to wait for it.
    await admin.groups.offsets(topic)
    try {
      for (this.round of this.program.rounds) {
        await this.writeRecords()
        await this.consume()
        // The stop mark is a documented difference, which `fetchOffsets` hides from applications.
        for (const { partition, offset, metadata } of await admin.groups.offsets(topic))
          transcript.add(`partition ${partition}`, 'stored', { offset, metadata: metadata.replace(/^stopped=.*/, '') })
      }
    } finally {
      await this.consumer.disconnect()
    }
    return transcript
  }

  private recordEvents(): void {
    const { consumer, transcript } = this
    const { events } = consumer
    for (const name of [events.CONNECT, events.STOP, events.DISCONNECT, events.REBALANCING])
      consumer.on(name, ({ type }) => transcript.add('events', type))
    consumer.on(events.GROUP_JOIN, ({ type, payload: { memberId, leaderId, duration, ...rest } }) =>
      transcript.add('events', type, { ...rest, leads: memberId === leaderId, duration: typeof duration }),
    )
    consumer.on(events.CRASH, ({ type, payload: { error, ...rest } }) => {
      transcript.add('events', type, { ...rest, ...transcript.describeError(error), cause: String(error.cause) })
      if (!rest.restart) this.unfinished.clear()
    })
    consumer.on(events.START_BATCH_PROCESS, ({ type, payload }) => {
      const { firstOffset: _, offsetLagLow: __, ...withoutStart } = payload
      this.isSeeking = false
      transcript.add(`partition ${payload.partition}`, type, this.program.hasTransactions ? withoutStart : payload)
    })
    consumer.on(events.END_BATCH_PROCESS, ({ type, payload: { partition } }) => {
      transcript.add(`partition ${partition}`, type)
      this.resumeLater(partition)
    })
    // With several partitions, commits are not recorded, because their content depends on timing.
    if (this.program.partitions > 1) return
    consumer.on(events.COMMIT_OFFSETS, ({ type, payload: { topics } }) => {
      if (this.isSeeking) return
      for (const { partition, offset } of topics.flatMap(({ partitions }) => partitions))
        transcript.add(`partition ${partition}`, type, Number(offset))
    })
  }

  private async writeRecords(): Promise<void> {
    const { topic } = this
    const { client } = this.cluster
    await using plain = client.producer({ lingerMs: 0 })
    await using transactional = client.producer({ lingerMs: 0, transactionalId: topic })
    for (const [partition, { writes, deleteBefore }] of this.round.partitions.entries()) {
      for (const { kind, count } of writes) {
        const records = Array.from({ length: count }, () => ({ topic, partition, value: kind, timestamp: TIMESTAMP }))
        if (kind === 'plain') await plain.sendAll(records)
        else
          await transactional
            .transaction(async (transaction) => {
              await transaction.sendAll(records)
              if (kind === 'aborted') throw ABORT
            })
            .catch((error: unknown) => (error === ABORT ? null : Promise.reject(error)))
        await this.transcript.waitUntil('the markers are written', () => areMarkersWritten(this.cluster))
      }
      if (deleteBefore !== null) await client.admin.deleteRecords(topic, partition, deleteBefore)
    }
  }

  private async consume(): Promise<void> {
    const { consumer, topic, transcript, round } = this
    const { autoCommit, autoCommitThreshold, eachBatchAutoResolve, partitionsConsumedConcurrently } = round
    this.performed.clear()
    for (const partition of round.partitions.keys()) this.unfinished.add(partition)
    await transcript.call('events', 'seek', () => consumer.seek({ topic, partition: 0, offset: '0' }))
    await consumer.connect()
    await consumer.subscribe({
      topics: [round.byPattern ? new RegExp(`${topic.slice(1)}$`) : topic],
      fromBeginning: true,
    })
    const running = consumer.run({
      autoCommit,
      autoCommitThreshold,
      eachBatchAutoResolve,
      partitionsConsumedConcurrently,
      ...(round.handler === 'eachBatch'
        ? { eachBatch: (payload) => this.eachBatch(payload) }
        : { eachMessage: async (payload) => void (await this.handle(payload)) }),
    })
    for (const [partition, { initialSeek }] of round.partitions.entries())
      if (initialSeek !== null) consumer.seek({ topic, partition, offset: String(initialSeek) })
    await transcript.call('events', 'run', () => running)
    await transcript.waitUntil('the last records are delivered', () => this.unfinished.size === 0)
    await Promise.all(this.background)
    await transcript.call('events', round.end, () => consumer[round.end]())
    await Promise.all(this.background)
  }

  private async eachBatch(payload: EachBatchPayload): Promise<void> {
    const { batch, heartbeat, pause } = payload
    const { topic, partition, highWatermark } = batch
    const channel = `partition ${partition}`
    const offsets = [
      batch.lastOffset(),
      batch.offsetLag(),
      ...(this.program.hasTransactions ? [] : [batch.firstOffset(), batch.offsetLagLow()]),
    ]
    this.transcript.add(channel, 'batch', { highWatermark, offsets, isPaused: this.paused.has(partition) })
    for (const message of batch.messages) {
      if (payload.isStale() || !payload.isRunning()) return
      const action = await this.handle({ topic, partition, message, heartbeat, pause }).catch((error: unknown) => {
        this.resumeLater(partition)
        throw error
      })
      if (action?.kind === 'return' && !this.round.eachBatchAutoResolve) return
      payload.resolveOffset(message.offset)
      await payload.commitOffsetsIfNecessary()
    }
    if (this.program.partitions > 1) return
    const uncommitted = payload.uncommittedOffsets().topics.flatMap(({ partitions }) => partitions)
    this.transcript.add(
      channel,
      'uncommitted',
      uncommitted.map(({ offset }) => offset),
    )
  }

  /** Handles a message, and resolves with the scripted action that was performed, if any. */
  private async handle(payload: EachMessagePayload): Promise<Action | null> {
    const { partition, message } = payload
    const state = this.paused.has(partition) ? ' while paused' : ''
    this.transcript.add(`partition ${partition}`, `record ${message.offset} ${String(message.value)}${state}`)
    const plan = this.round.partitions[partition]
    if (Number(message.offset) === plan?.lastOffset) this.unfinished.delete(partition)
    const action = plan?.actions[Number(message.offset)]
    if (action === undefined) return null
    const times = this.performed.get(action) ?? 0
    if (times === (action.kind === 'throw' ? action.times : 1)) return null
    this.performed.set(action, times + 1)
    this.transcript.add(`partition ${partition}`, 'action', action)
    await this.perform(action, payload)
    return action
  }

  private async perform(action: Action, { topic, partition, heartbeat, pause }: EachMessagePayload): Promise<void> {
    const { consumer } = this
    switch (action.kind) {
      case 'throw':
        throw ERRORS[action.error]
      case 'heartbeat':
        return await heartbeat()
      case 'seek':
        this.isSeeking = true
        return consumer.seek({ topic, partition, offset: String(action.offset) })
      case 'commit':
        // Skip the manual commit if it would race with the automatic commits of other partitions.
        if (this.round.autoCommit && this.program.partitions > 1) return
        return await consumer.commitOffsets([{ topic, partition, offset: String(action.offset), metadata: 'manual' }])
      case 'pause': {
        this.paused.set(partition, pause())
        const isListed = consumer.paused().some(({ partitions }) => partitions.includes(partition))
        return this.transcript.add(`partition ${partition}`, 'paused', isListed)
      }
      case 'stop':
        this.background.push(consumer.stop())
        return this.unfinished.clear()
      case 'return':
    }
  }

  /** Resumes a paused partition some time after its batch ends, so that a consumer that ignores the pause is caught. */
  private resumeLater(partition: number): void {
    const resume = this.paused.get(partition)
    if (resume === undefined) return
    this.background.push(sleep(PAUSE_MS).then(() => this.paused.delete(partition) && resume()))
  }
}
