import { readFile } from 'node:fs/promises'
import { decodeText, type Logger } from '@millrace/base'
import { createLocalJWKSet, type JSONWebKeySet, type JWTVerifyGetKey } from 'jose'

type Key = JSONWebKeySet['keys'][number]

const TIMEOUT_MS = 5_000
/**
 * The minimum interval between JWKS reloads that are triggered by a token with an unknown key. Anyone can send such a
 * token, so the reloads must be rate limited.
 */
const MIN_INTERVAL_MS = 30_000

/**
 * The signing keys of a token issuer (JWKS), from an HTTP URL or a file. If the source is unreadable or empty, the
 * cached keys remain in use. A key that the issuer has rotated out stays valid until the next regular refresh, because
 * clients still hold tokens signed with that key.
 */
export class IssuerKeys {
  private readonly url: URL
  private readonly refreshMs: number
  /** When each key was last seen in the JWKS. */
  private seenMs: ReadonlyMap<string, number> = new Map()
  private find: JWTVerifyGetKey | null = null
  private nextMs = -Infinity
  private triedMs = -Infinity
  private failure: Error | null = null
  private reading: Promise<void> | null = null

  /** `refreshMs` is how long fetched keys are cached. Keys in a file are reread for every token. */
  constructor(url: URL, refreshMs: number) {
    this.url = url
    this.refreshMs = url.protocol === 'file:' ? 0 : refreshMs
  }

  /** Returns the function that looks up a token's key. Rejects if no keys have ever been loaded. */
  async current(log?: Logger): Promise<JWTVerifyGetKey> {
    if (this.find === null || performance.now() >= this.nextMs) {
      const reading = this.read(log)
      // If the previous reload failed, use the cached keys without waiting for this reload, so that an unresponsive
      // endpoint does not delay authentication.
      if (this.find === null || this.failure === null || this.refreshMs === 0) await reading
    }
    if (this.find !== null) return this.find
    throw new Error(`the keys of the issuer cannot be read from ${this.url.href}: ${this.failure?.message}`)
  }

  /** Reloads the keys because a token matched none of them. Returns false if the last attempt was too recent. */
  async refresh(log?: Logger): Promise<boolean> {
    if (performance.now() - this.triedMs < MIN_INTERVAL_MS && this.reading === null) return false
    await this.read(log)
    return true
  }

  private read(log?: Logger): Promise<void> {
    this.reading ??= this.readNow()
      .catch((error: Error) => this.failed(error, log))
      .finally(() => (this.reading = null))
    return this.reading
  }

  private async readNow(): Promise<void> {
    const now = performance.now()
    this.triedMs = now
    const { keys } = (await fetchJwks(this.url)) as Partial<JSONWebKeySet>
    if (!Array.isArray(keys) || keys.length === 0) throw new Error('there are no keys')
    const replaced = [...this.seenMs].filter(([, seenMs]) => now - seenMs < this.refreshMs)
    const seen = new Map([...replaced, ...keys.map((key) => [JSON.stringify(key), now] as const)])
    this.find = createLocalJWKSet({ keys: Array.from(seen.keys(), (key) => JSON.parse(key) as Key) })
    this.seenMs = seen
    this.nextMs = Math.min(...this.seenMs.values()) + this.refreshMs
    this.failure = null
  }

  private failed(error: Error, log?: Logger): void {
    if (this.failure === null && this.find !== null)
      log?.warn(
        { url: this.url.href, reason: error.message },
        'cannot refresh the JWKS of the token issuer; the cached keys stay in use',
      )
    this.failure = error
    if (this.refreshMs > 0) this.nextMs = this.triedMs + Math.min(this.refreshMs, MIN_INTERVAL_MS)
  }
}

async function fetchJwks(url: URL): Promise<unknown> {
  if (url.protocol === 'file:') return JSON.parse(decodeText(await readFile(url)))
  const headers = { accept: 'application/json, application/jwk-set+json' }
  const response = await fetch(url, { headers, redirect: 'manual', signal: AbortSignal.timeout(TIMEOUT_MS) })
  if (response.status !== 200) throw new Error(`the response has the status ${response.status}`)
  return response.json()
}
