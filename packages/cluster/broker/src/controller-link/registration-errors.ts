import { errorName, MillraceError, type Uuid, type World } from '@millrace/base'
import { MIGRATION_STEP, OLDEST_LEVEL } from '@millrace/metadata'

export function wrongClusterError(own: Uuid, other: Uuid): MillraceError {
  const fix =
    'List the controllers of its own cluster in controller.quorum.voters, or empty the directories in log.dirs.'
  const text = `This node belongs to cluster ${own}, the controllers to ${other}.`
  return new MillraceError('DIRECTORY_FOREIGN', text, { fix })
}

export function olderControllerError(): MillraceError {
  const text = `The cluster is below metadata level ${OLDEST_LEVEL}, and its controller runs an earlier version of Millrace.`
  return new MillraceError('REQUEST_REFUSED', text, { fix: MIGRATION_STEP })
}

export function refusedError(error: number, message: string): MillraceError {
  return new MillraceError('REQUEST_REFUSED', `The controller rejected this broker: ${message} (${errorName(error)}).`)
}

/**
 * Stops this broker if the controllers have lost metadata that the broker has already applied. A controller that lacks
 * such metadata rejects our registration. One rejection is not proof, because that controller may have been restored
 * from a backup and not be part of the real quorum. The broker therefore tries other controllers for one session
 * timeout before it stops.
 */
export class MetadataDivergence {
  private readonly world: Pick<World, 'clock' | 'fatal'>
  private readonly searchUs: number
  /** The time of the first rejection since the last registration. */
  private sinceUs: number | null = null

  constructor(world: Pick<World, 'clock' | 'fatal'>, sessionTimeoutMs: number) {
    this.world = world
    this.searchUs = sessionTimeoutMs * 1000
  }

  accepted(): void {
    this.sinceUs = null
  }

  refused(): void {
    const nowUs = this.world.clock.monotonicUs()
    this.sinceUs ??= nowUs
    if (nowUs - this.sinceUs < this.searchUs) return
    const text =
      'This broker has metadata that the controllers lack, as after the restore of a backup, and cannot follow theirs.'
    const fix = 'Restart it: it then loads the metadata of the controllers, without the changes that they have lost.'
    this.world.fatal('store-failed', new MillraceError('STORE_DAMAGED', text, { fix }))
  }
}
