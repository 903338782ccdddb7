import type { Logger } from '@millrace/base'
import type { TokenUser, VerifyToken } from '@millrace/kafka-api'
import { errors, type JWTPayload, jwtVerify, type JWTVerifyGetKey, type JWTVerifyOptions } from 'jose'
import { IssuerKeys } from './issuer-keys.ts'

/** The requirements for a valid token. */
export interface TokenSettings {
  /** Where the issuer publishes its keys: an HTTP URL or a file. */
  readonly url: URL
  readonly issuer: string
  /** The accepted audiences. An empty list accepts any audience. */
  readonly audience: readonly string[]
  readonly clockSkewSeconds: number
  readonly refreshMs: number
  /** The claim with the name of the user. */
  readonly nameClaim: string
}

/**
 * Returns a function that checks a token's signature, issuer, audience and validity period. Keys are loaded on first
 * use.
 */
export function tokenVerifier(settings: TokenSettings): VerifyToken {
  const { url, issuer, audience, clockSkewSeconds, refreshMs, nameClaim } = settings
  const keys = new IssuerKeys(url, refreshMs)
  const options = {
    issuer,
    ...(audience.length === 0 ? {} : { audience: [...audience] }),
    clockTolerance: clockSkewSeconds,
    requiredClaims: ['exp', nameClaim],
  }
  const payloadOf = async (token: string, log?: Logger): Promise<JWTPayload> => {
    try {
      return await payload(token, await keys.current(log), options)
    } catch (error) {
      // On an unknown key, reload the keys and retry, because the issuer may have added one.
      if (!isUnknownKey(error) || !(await keys.refresh(log))) throw error
      return payload(token, await keys.current(log), options)
    }
  }
  return async (token, log): Promise<TokenUser> => {
    const claims = await payloadOf(token, log)
    const name = claims[nameClaim]
    if (typeof name !== 'string' || name === '') throw new Error(`the claim ${nameClaim} is not a name`)
    return { name, expiresAtMs: (claims.exp as number) * 1000 }
  }
}

async function payload(token: string, keys: JWTVerifyGetKey, options: JWTVerifyOptions): Promise<JWTPayload> {
  try {
    return (await jwtVerify(token, keys, options)).payload
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error
    // The token does not name its key, so try each candidate.
    for await (const key of error) {
      const found = await jwtVerify(token, key, options).catch((failure: unknown) => {
        if (isUnknownKey(failure)) return null
        throw failure
      })
      if (found !== null) return found.payload
    }
    throw new errors.JWSSignatureVerificationFailed()
  }
}

function isUnknownKey(error: unknown): boolean {
  return error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWSSignatureVerificationFailed
}
