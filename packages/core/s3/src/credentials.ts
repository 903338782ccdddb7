import { clearTimeout, setTimeout } from 'node:timers'
import type { S3Client } from '@aws-sdk/client-s3'
import { asProviderError } from './errors.ts'

type Provider = S3Client['config']['credentials']

/**
 * Adds a timeout to a credential provider. All of a client's requests wait for the same provider call, so a hung call
 * would block the client forever.
 */
export function withDeadline(provider: Provider, timeoutMs: number): Provider {
  const timed: Provider = (options) =>
    new Promise((resolve, reject) => {
      const message = `the AWS credential provider did not respond within ${timeoutMs} ms`
      const timer = setTimeout(() => reject(Object.assign(new Error(message), { name: 'TimeoutError' })), timeoutMs)
      void Promise.resolve(options)
        .then(provider)
        .then(resolve, (error: unknown) => reject(asProviderError(error)))
        .finally(() => clearTimeout(timer))
    })
  return Object.assign(
    forwardInvalidation(timed, () => provider),
    { memoized: Reflect.get(provider, 'memoized') === true },
  )
}

/**
 * Exposes the inner provider's `invalidate` method on the wrapper. The SDK needs this method to retry after a token was
 * rejected. The lookup is lazy, because a credential chain has no such method until the chain has been called once.
 */
function forwardInvalidation(wrapper: Provider, inner: () => object | null): Provider {
  return Object.defineProperty(wrapper, 'invalidate', {
    get: () => {
      const provider: { invalidate?(rejected: object): void } | null = inner()
      return provider?.invalidate?.bind(provider)
    },
  })
}

/** Matches the errors that the credential chain throws after the ECS or EKS Pod Identity endpoint has failed. */
const CHAIN_EXHAUSTED = /from any providers|not a valid container metadata service hostname/

/**
 * Returns a clearer error if the container's credential endpoint has failed. The credential chain discards the
 * endpoint's own error, so an outage would otherwise look like missing credentials.
 */
function asContainerFailure(error: Error): Error {
  const variable = ['AWS_CONTAINER_CREDENTIALS_RELATIVE_URI', 'AWS_CONTAINER_CREDENTIALS_FULL_URI'].find(
    (name) => process.env[name],
  )
  if (variable === undefined || !CHAIN_EXHAUSTED.test(error.message)) return error
  const message = `the endpoint in ${variable} returned no credentials; if this lasts, check it and the container's role`
  return new Error(message, { cause: error })
}

/**
 * Wraps AWS's default credential chain. The chain caches credentials, files and pending calls, so this class creates a
 * new chain after any failure to get rid of that state.
 */
export class DefaultChain {
  /** The provider for the SDK. It is marked `memoized`, so that the SDK does not add a cache that cannot be reset. */
  readonly provider: Provider = Object.assign(
    forwardInvalidation(
      (options) => this.load(options),
      () => this.chain,
    ),
    { memoized: true },
  )
  private readonly config: () => S3Client['config']
  private readonly timeoutMs: number
  private chain: Provider | null = null

  constructor(config: () => S3Client['config'], timeoutMs: number) {
    this.config = config
    this.timeoutMs = timeoutMs
  }

  reset(): void {
    this.chain = null
  }

  private async load(options: Parameters<Provider>[0]): ReturnType<Provider> {
    const chain = (this.chain ??= this.create())
    try {
      return await chain(options)
    } catch (error) {
      if (this.chain === chain) this.reset()
      throw asContainerFailure(error as Error)
    }
  }

  private create(): Provider {
    const config = this.config()
    const chain = config.credentialDefaultProvider({ ...config, parentClientConfig: config, ignoreCache: true })
    return withDeadline(chain, this.timeoutMs)
  }
}
