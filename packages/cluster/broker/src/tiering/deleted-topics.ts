import type { LogFields, Uuid } from '@millrace/base'
import { type ClusterImage, brokerTierLocation } from '@millrace/metadata'
import { type Job, purgeJob, type RunningJob, orphanScanJob } from '@millrace/tiering'
import type { TierTaskDeps } from './leader-tier.ts'

const UNKNOWN =
  'remote storage has folders of topics that this cluster does not know; they are kept, so remove them if they are not needed'
const MAX_LOGGED_PREFIXES = 10

/**
 * Removes the objects of deleted topics from the bucket, and reports topic folders that the metadata does not know.
 * Only the unfenced broker with the lowest ID does this work, but no harm results if two brokers briefly do it at once.
 */
export class DeletedTopics {
  private readonly deps: TierTaskDeps
  private readonly image: ClusterImage
  private readonly brokerId: number
  private readonly purges = new Map<Uuid, RunningJob>()
  private survey: RunningJob | null = null

  constructor(deps: TierTaskDeps, image: ClusterImage, brokerId: number) {
    this.deps = deps
    this.image = image
    this.brokerId = brokerId
  }

  imageChanged(): void {
    if (this.image.deletedTieredTopics.size !== this.purges.size) this.check()
  }

  check(): void {
    if (!this.isResponsible()) return this.end()
    const { purges, image } = this
    for (const [topicId, purge] of purges) {
      if (image.deletedTieredTopics.has(topicId)) continue
      purge.cancel()
      purges.delete(topicId)
    }
    for (const [topicId, topic] of image.deletedTieredTopics)
      if (!purges.has(topicId)) purges.set(topicId, this.addPurge(topic, topicId))
    this.survey ??= this.addSurvey()
    for (const job of [...purges.values(), this.survey]) job.check()
  }

  end(): void {
    for (const purge of this.purges.values()) purge.cancel()
    this.purges.clear()
    this.survey?.cancel()
    this.survey = null
  }

  private isResponsible(): boolean {
    const { image } = this
    const eligible = [...image.brokers].filter(
      ([id, { fenced }]) => !fenced && brokerTierLocation(image, id) === image.tierLocation,
    )
    return Math.min(...eligible.map(([id]) => id)) === this.brokerId
  }

  /**
   * Adds a job that removes a deleted topic's objects from the bucket. Uploads may still be in flight, so the job waits
   * for `remote.log.sweep.interval.ms` and checks again. The wait is at least one request timeout. It is capped at 20
   * request timeouts, because the sweep interval can be a day, and the broker might restart meanwhile.
   */
  private addPurge(topic: string, topicId: Uuid): RunningJob {
    const { world, io, counters, protection } = this.deps
    const timeoutMs = io.setting('remote.log.request.timeout.ms')
    const intervalMs = Math.max(timeoutMs, Math.min(io.setting('remote.log.sweep.interval.ms'), 20 * timeoutMs))
    const job = purgeJob({ topic, topicId }, { clock: world.clock, intervalUs: intervalMs * 1000 }, counters)
    return this.add({ ...job, due: () => (protection.mayPurge(topicId) ? job.due() : null) }, { topic })
  }

  private addSurvey(): RunningJob {
    const { world, io, counters } = this.deps
    const job = orphanScanJob(
      { clock: world.clock, intervalUs: io.setting('remote.log.sweep.interval.ms') * 1000 },
      this.image,
      {
        counters,
        report: (prefixes) =>
          world.log.warn({ count: prefixes.length, folders: prefixes.slice(0, MAX_LOGGED_PREFIXES) }, UNKNOWN),
      },
    )
    return this.add(job, {})
  }

  private add(job: Job, fields: LogFields): RunningJob {
    const { deps } = this
    return deps.runner.add(job, {
      perform: (request, done) => deps.io.perform(request, done),
      ended: (failure) => (failure === null ? undefined : deps.failed(fields, failure)),
    })
  }
}
