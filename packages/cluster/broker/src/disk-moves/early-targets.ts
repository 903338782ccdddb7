import { type Clock, detachedText, partitionName, topicNameProblem } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import type { LogDirTarget } from '../types.ts'

/** How long a requested target directory is remembered for a replica that has not arrived on this broker yet. */
export const ARRIVAL_TIMEOUT_US = 3_600_000_000
const MAX_TARGETS = 10_000

/** The log directories that were requested for partitions that do not exist yet. As in Kafka, they are not stored. */
export class EarlyTargets {
  readonly #clock: Clock
  readonly #targets = new Map<string, LogDirTarget & { readonly expiresUs: number }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  remember(target: LogDirTarget): void {
    if (this.#targets.size >= MAX_TARGETS || topicNameProblem(target.topic) !== null) return
    const expiresUs = this.#clock.monotonicUs() + ARRIVAL_TIMEOUT_US
    const kept = { ...target, topic: detachedText(target.topic), expiresUs }
    this.#targets.set(partitionName(kept), kept)
  }

  forget(target: LogDirTarget): void {
    this.#targets.delete(partitionName(target))
  }

  /** Removes and returns the targets whose partitions now exist. */
  takeCreated(image: ClusterImage): readonly LogDirTarget[] {
    const created: LogDirTarget[] = []
    for (const target of this.#targets.values()) {
      if (image.topicByName(target.topic)?.partitions[target.partition] !== undefined) created.push(target)
      else if (this.#clock.monotonicUs() < target.expiresUs) continue
      this.forget(target)
    }
    return created
  }
}
