import { readSmallFile, replaceSmallFile, type Uuid } from '@millrace/base'
import type { PartitionLog } from '@millrace/storage'
import type { BrokerEnv } from '../env.ts'
import type { LogDirectories } from './log-directories.ts'

const NAME = 'acks-1-topics'
const LOST =
  'a truncation dropped acknowledged records, because the new leader lacks them: produce them again, and use acks=all without unclean elections for records that must survive a failure'
const MAYBE_LOST =
  'a truncation dropped records that this broker may have acknowledged with acks=1 before its restart, because the new leader lacks them: produce them again, and use acks=all for records that must survive a failure'

interface LocalReplica {
  readonly topic: string
  readonly partition: number
  readonly log: PartitionLog
}

interface Acknowledged {
  end: number
  /** False if `end` is only the log end at startup. */
  isCertain: boolean
}

/**
 * Remembers which records this broker has acknowledged with acks=1, and reports a truncation that drops any of them.
 *
 * A log does not store the `acks` of its records, and the truncation often follows a crash. So each log directory has a
 * file that lists the topics with acks=1 writes. After a restart, any of their records may have been acknowledged.
 */
export class AcknowledgedRecords {
  private readonly env: BrokerEnv
  private readonly directories: LogDirectories
  private readonly logs = new WeakMap<PartitionLog, Acknowledged>()
  private readonly topicsAtStartup = new Set<Uuid>()
  private topics = new Set<Uuid>()
  private isSaved = true
  private writes = 0
  private flushed: (() => void) | null = null

  constructor(env: BrokerEnv, directories: LogDirectories) {
    this.env = env
    this.directories = directories
  }

  load(done: () => void): void {
    const { list } = this.directories
    let left = list.length
    for (const { path } of list)
      readSmallFile(this.env.world.disk, `${path}/${NAME}`, (error, bytes) => {
        const text = error === null && bytes !== null ? new TextDecoder().decode(bytes) : ''
        for (const topicId of text.match(/^[\w-]{22}$/gm) ?? []) this.topicsAtStartup.add(topicId)
        if (--left > 0) return
        this.topics = new Set(this.topicsAtStartup)
        done()
      })
  }

  /** Call this when a log is put into service. */
  opened(log: PartitionLog): void {
    if (this.topicsAtStartup.has(log.topicId) && !this.logs.has(log))
      this.logs.set(log, { end: log.endOffset, isCertain: false })
  }

  add(log: PartitionLog, end: number): void {
    const known = this.logs.get(log)
    if (known?.isCertain === true) known.end = Math.max(known.end, end)
    else {
      this.logs.set(log, { end, isCertain: true })
      if (!this.topics.has(log.topicId)) this.save(this.topics.add(log.topicId))
    }
  }

  /** The offset below which this broker may have acknowledged records with acks=1. */
  endOf(log: PartitionLog): number {
    return this.logs.get(log)?.end ?? 0
  }

  /** Call this after a truncation from `firstOffset` on. `committedEnd` is the high watermark before it. */
  truncated({ topic, partition, log }: LocalReplica, firstOffset: number, committedEnd: number): void {
    const known = this.logs.get(log)
    const end = Math.max(known?.end ?? 0, committedEnd)
    if (end <= firstOffset) return
    this.env.counters.lostAcknowledgedRecords += end - firstOffset
    const fields = { topic, partition, firstOffset, lastOffset: end - 1 }
    this.env.partitionLogger.warn(fields, end === committedEnd || known?.isCertain === true ? LOST : MAYBE_LOST)
    if (known !== undefined) known.end = Math.min(known.end, log.endOffset)
  }

  /** Call this when a log was emptied in order to copy the leader's log again. */
  restarted(log: PartitionLog): void {
    this.logs.set(log, { end: 0, isCertain: false })
  }

  /** Call this at a controlled shutdown, with the topics whose acknowledged records are not safe yet. */
  retain(topics: Set<Uuid>): void {
    if (topics.size < this.topics.size) this.save(topics)
  }

  /** Calls `done` when no write is in progress. */
  flush(done: () => void): void {
    if (this.writes === 0) done()
    else this.flushed = done
  }

  private save(topics: Set<Uuid>): void {
    const { disk, log } = this.env.world
    this.topics = topics
    this.isSaved = this.writes === 0
    if (!this.isSaved) return
    const content = new TextEncoder().encode([...topics].join('\n'))
    for (const { path } of this.directories.usable) {
      const write = replaceSmallFile(disk, path, NAME, content)
      this.writes++
      write((error) => {
        if (error !== null)
          log.warn({ directory: path, error }, `cannot write ${NAME}: a loss of acks=1 records may go unreported`)
        if (--this.writes === 0 && !this.isSaved) this.save(this.topics)
        if (this.writes === 0) this.flushed?.()
      })
    }
  }
}
