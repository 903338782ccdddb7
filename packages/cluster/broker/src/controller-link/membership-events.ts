import type { MillraceError, Steps } from '@millrace/base'
import type { RequestedHandover } from '@millrace/metadata'
import type { MetadataDelta } from './metadata-delta.ts'

/** The callbacks through which the broker reacts to the controller. */
export interface MembershipEvents {
  /**
   * Called after a metadata change, but only if the image contains this broker's current registration.
   *
   * The handler returns its work as steps. The image does not change until they have all run. If the broker epoch
   * becomes invalid meanwhile, the remaining steps are skipped and the next call has `changes.all` set.
   */
  imageChanged(changes: MetadataDelta): Steps
  /**
   * Called when the broker epoch becomes invalid, because this broker registered again or was replaced by another
   * incarnation.
   */
  epochLost(): void
  handoversRequested(handovers: readonly RequestedHandover[]): void
  registrationFailed(error: MillraceError): void
  /** Called when the controller has moved all leaderships away from this broker. */
  mayShutDown(): void
}
