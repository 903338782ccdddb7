import type { MillraceError, Steps } from '@millrace/base'
import type { MetadataDelta } from './metadata-delta.ts'

/** The callbacks through which the broker reacts to the controller. */
export interface MembershipEvents {
  /**
   * Called when the metadata image has changed and contains this broker's current registration. The image stays fixed
   * until the returned steps finish. If the broker epoch is lost, the steps are abandoned and the next delta has `all`
   * set.
   */
  imageChanged(changes: MetadataDelta): Steps
  /**
   * Called when the broker epoch becomes invalid, because this broker registered again or was replaced by another
   * incarnation.
   */
  epochLost(): void
  registrationFailed(error: MillraceError): void
  /** Called when the controller has moved all leaderships away from this broker. */
  mayShutDown(): void
}
