import { declaredScope } from '@millrace/client/internal'
import { KafkaJSNonRetriableError, KafkaJSNumberOfRetriesExceeded } from '../errors.ts'
import type { Logger } from '../logger.ts'
import { type Retry, retryTime } from '../retry.ts'

const PROGRAMMING_ERRORS: ReadonlySet<unknown> = new Set(['TypeError', 'RangeError', 'ReferenceError', 'SyntaxError'])

/** A thrown value. Every field is optional, because applications can throw anything. */
type Thrown = Partial<Error & { retriable: unknown; type: string; retryCount: number; retryTime: number }>

export function fields(thrown: unknown): Thrown {
  return Object(thrown) as Thrown
}

/** Decides what follows a handler failure. Returns null to retry the handler, or an error to crash the consumer. */
export function crashError(thrown: unknown, retry: Retry, retryCount: number): Error | null {
  const { name, message, retriable, cause } = fields(thrown)
  const reason = thrown === Object(thrown) ? (thrown as Error) : String(thrown)
  if (retriable === false || PROGRAMMING_ERRORS.has(name))
    return new KafkaJSNonRetriableError(message ?? reason, { cause: (cause ?? thrown) as Error })
  if (retryCount < retry.retries) return null
  return new KafkaJSNumberOfRetriesExceeded(reason, { retryCount, retryTime: retryTime(retry, retryCount) })
}

/** Whether the error only says that this member has to join again. */
export function isRebalanceError(error: unknown): boolean {
  const { type } = fields(error)
  return type === 'REBALANCE_IN_PROGRESS' || type === 'ILLEGAL_GENERATION' || type === 'UNKNOWN_MEMBER_ID'
}

/** Whether a consumer restarts after this crash, unless `restartOnFailure` objects. */
export function mayRestart(error: Error): boolean {
  if (declaredScope(error) === 'process') return false
  return error instanceof KafkaJSNumberOfRetriesExceeded || rootCause(error).retriable === true
}

/** Whether a consumer restarts after a crash. Never rejects. */
export async function shouldRestart(error: Error, { restartOnFailure }: Retry, logger: Logger): Promise<boolean> {
  if (!mayRestart(error)) return false
  try {
    return restartOnFailure ? await restartOnFailure(error) : true
  } catch (thrown) {
    logger.error('restartOnFailure threw an error, so the consumer restarts', {
      error: fields(thrown).message ?? thrown,
      cause: error.message,
    })
    return true
  }
}

function rootCause(error: unknown): Thrown {
  const chain = new Set([error])
  for (const link of chain) if (fields(link).cause) chain.add(fields(link).cause)
  return fields([...chain].at(-1))
}
