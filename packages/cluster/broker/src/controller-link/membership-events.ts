import type { MillraceError, Steps } from '@millrace/base'
import type { MetadataDelta } from './metadata-delta.ts'

/** How the broker reacts to its controller. */
export interface MembershipEvents {
  /**
   * The image changed, and it contains the current registration of this broker. It does not change again before the last step. The steps
   * are abandoned if the epoch is lost; then the next changes are `all`.
   */
  imageChanged(changes: MetadataDelta): Steps
  /** The broker epoch is no longer valid: this broker was registered again, or replaced by another incarnation. */
  epochLost(): void
  registrationFailed(error: MillraceError): void
  /** The controller has moved all leaderships away from this broker. */
  mayShutDown(): void
}
