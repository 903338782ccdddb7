import type { Uuid } from '@millrace/base'

/** A record that the writer has sent. The record's value begins with `id`. */
export interface Job {
  readonly id: number
  readonly log: JobLog
  readonly key: string
  /** The offset, or null until the broker has acknowledged the record. */
  offset: number | null
  /**
   * The state of the record's transaction. It is `open` until the commit is requested, and stays `open` after an abort.
   * Non-transactional records are `committed`.
   */
  transaction: 'open' | 'committing' | 'committed'
  /** Whether compaction may remove the record. */
  isReplaceable: boolean
  /** The processes whose `client.queue` handler has completed this job. */
  readonly handledBy: Set<string>
}

/** A partition, as the writer knows it. */
export interface JobLog {
  readonly name: string
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: number
  readonly jobs: Job[]
  /** The records below this offset may be deleted. */
  deletedBelow: number
}

/** All records and partitions of a run. */
export class Jobs {
  readonly all: Job[] = []
  readonly logs: JobLog[] = []

  addLog(topic: string, topicId: Uuid, partition: number): JobLog {
    const log = { name: `${topic}-${partition}`, topic, topicId, partition, jobs: [], deletedBelow: 0 }
    this.logs.push(log)
    return log
  }

  add(log: JobLog, fields: Pick<Job, 'key' | 'transaction' | 'isReplaceable'>): Job {
    const job = { ...fields, id: this.all.length, log, offset: null, handledBy: new Set<string>() }
    this.all.push(job)
    log.jobs.push(job)
    return job
  }

  logOf(topicId: Uuid, partition: number): JobLog | undefined {
    return this.logs.find((log) => log.topicId === topicId && log.partition === partition)
  }

  logsOf(topic: string): readonly JobLog[] {
    return this.logs.filter((log) => log.topic === topic)
  }

  /** The job with this value. */
  of(value: Uint8Array | null): Job | undefined {
    return value === null ? undefined : this.all[Number.parseInt(Buffer.from(value).toString())]
  }
}

/** Whether the record may have been compacted away or deleted. */
export function mayBeGone({ offset, isReplaceable, log }: Job): boolean {
  return isReplaceable || (offset ?? 0) < log.deletedBelow
}

/** Whether this is a job that no worker ever completes, so that it reaches the delivery limit. */
export function isPoison({ id }: Job): boolean {
  return id % 17 === 5
}
