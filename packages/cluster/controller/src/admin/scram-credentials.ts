import { createHmac, hash } from 'node:crypto'
import type { ScramChange } from '@millrace/metadata'
import type { AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse } from '@millrace/protocol'
import type { ScramCredential, ScramMechanism } from '@millrace/security'
import type { AdminHandler } from './handler.ts'

type Upsertion = AlterUserScramCredentialsRequest['upsertions'][number]

/** Maps Kafka's SCRAM mechanism codes to their names and hash functions. */
const MECHANISMS: ReadonlyMap<number, { readonly name: ScramMechanism; readonly hash: string }> = new Map([
  [1, { name: 'SCRAM-SHA-256', hash: 'sha256' }],
  [2, { name: 'SCRAM-SHA-512', hash: 'sha512' }],
])

/**
 * Sets and removes SCRAM credentials. The stored keys can verify a client, but not impersonate it (RFC 5802, section
 * 3).
 */
export const alterUserScramCredentials: AdminHandler<
  AlterUserScramCredentialsRequest,
  AlterUserScramCredentialsResponse
> = (deps, { deletions, upsertions }, reply) => {
  const changes: ScramChange[] = [
    ...deletions.map(({ name, mechanism }) => ({ user: name, mechanism: mechanismName(mechanism), credential: null })),
    ...upsertions.map((upsertion) => ({
      user: upsertion.name,
      mechanism: mechanismName(upsertion.mechanism),
      credential: deriveCredential(upsertion),
    })),
  ]
  deps.proposals.submit({ kind: 'alterScramCredentials', changes }, (outcomes, index) => {
    if (outcomes === null) return reply(null, index)
    const results = outcomes.map(({ user, error, message }) => ({ user, errorCode: error, errorMessage: message }))
    reply({ throttleTimeMs: 0, results }, index)
  })
}

function mechanismName(mechanism: number): ScramMechanism | null {
  return MECHANISMS.get(mechanism)?.name ?? null
}

/**
 * Derives the stored key and server key from the salted password that the client sent.
 *
 * For credentials imported from another cluster, only the two keys are known, so the client sends them concatenated in
 * `saltedPassword`. We recognize this case because the field is then twice as long as a hash.
 */
function deriveCredential({ mechanism, iterations, salt, saltedPassword }: Upsertion): ScramCredential {
  // The fallback hash does not matter, because an unknown mechanism is rejected later.
  const algorithm = MECHANISMS.get(mechanism)?.hash ?? 'sha256'
  const size = hash(algorithm, '', 'buffer').length
  if (saltedPassword.length === 2 * size)
    return { iterations, salt, storedKey: saltedPassword.subarray(0, size), serverKey: saltedPassword.subarray(size) }
  const keyed = (text: string): Buffer => createHmac(algorithm, saltedPassword).update(text).digest()
  return { iterations, salt, storedKey: hash(algorithm, keyed('Client Key'), 'buffer'), serverKey: keyed('Server Key') }
}
