// What the SASL mechanisms have in common: their options, and the form of an exchange.

/** Authentication with a user name and a password. */
export interface PasswordOptions {
  /**
   * The SASL mechanism, which the broker must have enabled. `PLAIN` sends the password itself, so use it with `tls`.
   */
  readonly mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512'
  /** The name of the user. ACLs refer to it as `User:NAME`. */
  readonly username: string
  /**
   * The password, or a function that returns it. A function is called for each authentication, so that a changed
   * password needs no restart.
   */
  readonly password: string | (() => string | Promise<string>)
}

/** Authentication with a token from an identity provider. */
export interface TokenOptions {
  /** Selects authentication with an OAuth 2 bearer token. */
  readonly mechanism: 'OAUTHBEARER'
  /**
   * Returns a token. It is called for each authentication, so it should cache valid tokens, as `clientCredentials`
   * does.
   */
  readonly token: () => string | Promise<string>
  /** SASL extensions for the broker (KIP-342). */
  readonly extensions?: Readonly<Record<string, string>>
  /**
   * The SASL authorization ID. If set, it must equal the name of the token's principal, or brokers reject the token.
   */
  readonly authorizationId?: string
  /**
   * The token claim that the brokers use as the user name. The client needs it to name the right principal in error
   * messages. Default `sub`.
   */
  readonly userClaim?: string
}

/**
 * One SASL exchange, which yields client messages and receives broker messages. Throws on an invalid broker message.
 */
export type SaslExchange = AsyncGenerator<Uint8Array, void, Uint8Array>

/**
 * A SASL mechanism of your own, or that of a cloud provider. Its credentials are never sent to HTTP servers, such as
 * the schema registry.
 */
export interface SaslMechanism {
  /** The name in the SASL handshake. */
  readonly mechanism: string
  /**
   * Called for each authentication. If it throws before yielding its first message, the client retries, unless the
   * error has `retriable: false`.
   */
  readonly exchange: (broker: { readonly host: string; readonly port: number }) => SaslExchange
}

/**
 * Builds the error for a password or token callback that did not return a string. This failure is not retried, whereas
 * a callback that throws is called again.
 */
export function notAStringError(option: 'password' | 'token'): Error {
  return Object.assign(new TypeError(`the function sasl.${option} did not return a string`), { retriable: false })
}
