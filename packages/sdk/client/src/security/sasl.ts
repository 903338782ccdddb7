import type { Address } from '@millrace/base'
import { noText } from './authentication.ts'
import type { CustomSasl } from './custom-sasl.ts'
import { oauthbearer, type TokenOptions, tokenSubject } from './oauthbearer.ts'
import { Rejections } from './rejections.ts'
import { scram } from './scram.ts'

/** Authentication with a user name and a password. */
export interface PasswordOptions {
  readonly mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512'
  readonly username: string
  /** A function is called for each authentication, so that a changed password needs no restart. */
  readonly password: string | (() => string | Promise<string>)
}

/** How the client authenticates. PLAIN and OAUTHBEARER send their secret in the clear, so use them only with `tls`. */
export type SaslOptions = PasswordOptions | TokenOptions

/** One SASL exchange: yields the client's messages and receives the broker's. Throws if the broker's are invalid. */
export type SaslExchange = AsyncGenerator<Uint8Array, void, Uint8Array>

/** A SASL mechanism of your own, or that of a cloud provider. Its credentials are never sent to HTTP servers, such as the schema registry. */
export interface SaslMechanism {
  /** The name in the SASL handshake. */
  readonly mechanism: string
  /** Called for each authentication. An error before the first message is retried, unless it has `retriable: false`. */
  readonly exchange: (broker: { readonly host: string; readonly port: number }) => SaslExchange
}

/** The password or token in the option `sasl`, which HTTP servers can check too; null if it has neither. */
export function passwordOrToken(sasl: SaslOptions | null | undefined): SaslOptions | null {
  return typeof sasl !== 'object' || sasl === null || 'custom' in sasl ? null : sasl
}

/** Authenticates any number of connections. Keeps the secrets in closures, so that inspecting a client does not reveal them. */
export interface Authenticator {
  readonly mechanism: string
  /** For messages, such as `as alice with PLAIN`. */
  readonly name: string
  readonly rejections: Rejections
  /** The user name, or the subject of the last token; null if that has none. */
  user(): string | null
  begin(broker: Address): SaslExchange
}

export function authenticatorOf(options: SaslOptions | CustomSasl): Authenticator {
  const rejections = new Rejections()
  if ('custom' in options) {
    const { custom } = options
    const begin = async function* ({ host, port }: Address): SaslExchange {
      yield* custom.exchange({ host, port })
    }
    return { mechanism: custom.mechanism, name: `with ${custom.mechanism}`, rejections, user: () => null, begin }
  }
  const { mechanism } = options
  if (mechanism !== 'OAUTHBEARER') {
    const { username } = options
    return {
      mechanism,
      name: `as ${username} with ${mechanism}`,
      rejections,
      user: () => username,
      begin: () => withPassword(options),
    }
  }
  let subject: string | null = null
  const token = async (): Promise<string> => {
    const value = await options.token()
    subject = tokenSubject(value, options.userClaim)
    return value
  }
  return {
    mechanism,
    name: 'with a token (OAUTHBEARER)',
    rejections,
    user: () => subject,
    begin: () => oauthbearer({ ...options, token }),
  }
}

async function* withPassword({ mechanism, username, password: given }: PasswordOptions): SaslExchange {
  const password = typeof given === 'function' ? await given() : given
  if (typeof password !== 'string') throw noText('password')
  if (mechanism === 'PLAIN') yield Buffer.from(`\0${username}\0${password}`)
  else yield* scram({ mechanism, username, password })
}
