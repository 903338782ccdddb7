import { ErrorCode } from '@millrace/base'
import { ConnectionError, KafkaError } from '../errors.ts'

/** For this long after a rejected re-authentication, new connections may be rejected too. */
const GRACE_MS = 5_000
/** Amazon MSK reports its limit on new connections as an authentication failure. */
const RATE_LIMITED = /too many connects/i

/**
 * Decides which authentication failures of a client are final. A broker may reject a re-authentication whose credentials are valid on a new
 * connection, for example because the session name of a role has changed. So the client reconnects. Only a connection that was once accepted starts a
 * grace period, so revoked credentials always end in a final error.
 */
export class Rejections {
  private graceUntil = Number.NEGATIVE_INFINITY

  /** The error with which the connection fails: a retriable one, or the given one. */
  classify(error: unknown, { nowMs, isRenewal }: { readonly nowMs: number; readonly isRenewal: boolean }): unknown {
    if (!(error instanceof KafkaError)) return error
    if (!isRenewal && error.code !== ErrorCode.SASL_AUTHENTICATION_FAILED) return error
    if (isRenewal) this.graceUntil = nowMs + GRACE_MS
    const isRateLimited = RATE_LIMITED.test(error.message)
    if (!isRateLimited && nowMs >= this.graceUntil) return error
    const fix = isRateLimited ? 'Share one client within a process, and start fewer processes at once.' : error.fix
    return Object.assign(new ConnectionError(error.message), fix === null ? {} : { fix })
  }
}
