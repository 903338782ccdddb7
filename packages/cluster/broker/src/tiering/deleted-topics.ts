import type { LogFields, Uuid } from '@millrace/base'
import { type ClusterImage, tierLocationOf } from '@millrace/metadata'
import { type Duty, purgeDuty, type RunningDuty, surveyDuty } from '@millrace/tiering'
import type { UploadServices } from './led-tier.ts'

const UNKNOWN =
  'remote storage has folders of topics that this cluster does not know; they are kept, so remove them if they are not needed'
const LISTED_FOLDERS = 10

/** The unfenced broker with the lowest ID empties the folders of deleted topics, and reports unknown ones. Two at once do no harm. */
export class DeletedTopics {
  private readonly services: UploadServices
  private readonly image: ClusterImage
  private readonly brokerId: number
  private readonly purges = new Map<Uuid, RunningDuty>()
  private survey: RunningDuty | null = null

  constructor(services: UploadServices, image: ClusterImage, brokerId: number) {
    this.services = services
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
    for (const duty of [...purges.values(), this.survey]) duty.check()
  }

  end(): void {
    for (const purge of this.purges.values()) purge.cancel()
    this.purges.clear()
    this.survey?.cancel()
    this.survey = null
  }

  private isResponsible(): boolean {
    const { image } = this
    const able = [...image.brokers].filter(
      ([id, { fenced }]) => !fenced && tierLocationOf(image, id) === image.tierLocation,
    )
    return Math.min(...able.map(([id]) => id)) === this.brokerId
  }

  /** The later sweep waits until the last writes have timed out, but not for a whole day, which restarts would interrupt. */
  private addPurge(topic: string, topicId: Uuid): RunningDuty {
    const { world, io, counters, protection } = this.services
    const timeoutMs = io.setting('remote.log.request.timeout.ms')
    const intervalMs = Math.max(timeoutMs, Math.min(io.setting('remote.log.sweep.interval.ms'), 20 * timeoutMs))
    const duty = purgeDuty({ topic, topicId }, { clock: world.clock, intervalUs: intervalMs * 1000 }, counters)
    return this.add({ ...duty, due: () => (protection.mayPurge(topicId) ? duty.due() : null) }, { topic })
  }

  private addSurvey(): RunningDuty {
    const { world, io, counters } = this.services
    const duty = surveyDuty(
      { clock: world.clock, intervalUs: io.setting('remote.log.sweep.interval.ms') * 1000 },
      this.image,
      {
        counters,
        report: (folders) =>
          world.log.warn({ count: folders.length, folders: folders.slice(0, LISTED_FOLDERS) }, UNKNOWN),
      },
    )
    return this.add(duty, {})
  }

  private add(duty: Duty, fields: LogFields): RunningDuty {
    const { services } = this
    return services.runner.add(duty, {
      perform: (request, done) => services.io.perform(request, done),
      ended: (failure) => (failure === null ? undefined : services.failed(fields, failure)),
    })
  }
}
