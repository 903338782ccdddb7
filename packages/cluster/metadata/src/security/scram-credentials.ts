import { ErrorCode } from '@millrace/base'
import type { ScramMechanism } from '@millrace/security'
import type { MachineContext } from '../context.ts'
import { Rejected, succeeded } from '../outcome.ts'
import type { MetadataRecord } from '../records/records.ts'
import { removalRecords } from './removed-users.ts'
import type { Decision, RequestOf, ResponseOf, ScramChange } from '../requests.ts'
import { scramRecord } from './security-state.ts'
import type { ImageState } from '../image/state.ts'

/** Kafka's limits on SCRAM iterations. Too few make passwords easy to guess, and too many make authentication slow. */
const MIN_ITERATIONS = 4096
const MAX_ITERATIONS = 16_384
const MAX_NAME_LENGTH = 10_000

export function alterScramCredentials(
  { state, config }: MachineContext,
  { changes }: RequestOf<'alterScramCredentials'>,
): Decision<ResponseOf<'alterScramCredentials'>> {
  const byUser = Map.groupBy(changes, ({ user }) => user)
  const records: MetadataRecord[] = []
  const removed: string[] = []
  const response = Array.from(byUser, ([user, ofUser]) => {
    try {
      records.push(...recordsFor(state, ofUser))
      if (isRemoved(state, user, ofUser)) removed.push(user)
      return { ...succeeded, user }
    } catch (error) {
      return { ...Rejected.outcome(error), user }
    }
  })
  return {
    records: [...records, ...removalRecords(state, removed, config.properties)],
    response,
  }
}

/** Whether the user has no credential after these changes. */
function isRemoved(state: ImageState, user: string, changes: readonly ScramChange[]): boolean {
  const gone = new Set(changes.map(({ mechanism }) => mechanism))
  const left = [...(state.scramUsers.get(user)?.keys() ?? [])].filter((mechanism) => !gone.has(mechanism))
  return left.length === 0 && changes.every(({ credential }) => credential === null)
}

function recordsFor(state: ImageState, changes: readonly ScramChange[]): readonly MetadataRecord[] {
  const seen = new Set<ScramMechanism>()
  return changes.map(({ user, mechanism, credential }) => {
    if (user === '' || user.length > MAX_NAME_LENGTH)
      throw new Rejected(ErrorCode.UNACCEPTABLE_CREDENTIAL, `a user name must have 1 to ${MAX_NAME_LENGTH} characters`)
    if (mechanism === null)
      throw new Rejected(
        ErrorCode.UNSUPPORTED_SASL_MECHANISM,
        'unknown SCRAM mechanism; use SCRAM-SHA-256 or SCRAM-SHA-512',
      )
    if (seen.has(mechanism))
      throw new Rejected(ErrorCode.DUPLICATE_RESOURCE, `the request changes the ${mechanism} credential twice`)
    seen.add(mechanism)
    if (credential === null && state.scramCredential(user, mechanism) === null)
      throw new Rejected(ErrorCode.RESOURCE_NOT_FOUND, `the user has no ${mechanism} credential`)
    if (credential !== null && (credential.iterations < MIN_ITERATIONS || credential.iterations > MAX_ITERATIONS))
      throw new Rejected(
        ErrorCode.UNACCEPTABLE_CREDENTIAL,
        `the iterations must be ${MIN_ITERATIONS} to ${MAX_ITERATIONS}, not ${credential.iterations}`,
      )
    return scramRecord(user, mechanism, credential)
  })
}
