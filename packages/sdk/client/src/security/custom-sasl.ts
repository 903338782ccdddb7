import { MillraceError } from '@millrace/base'
import { check } from '../options.ts'
import type { TokenOptions, SaslMechanism } from './mechanism.ts'
import { CUSTOM_MECHANISM } from './options.ts'

/**
 * A value for the `sasl` option that authenticates with a custom mechanism. It extends `TokenOptions` only for
 * compatibility with code that expects `sasl` to hold a password or a token. Its `token` function always throws.
 */
export interface CustomSasl extends TokenOptions {
  readonly custom: SaslMechanism
}

/**
 * Wraps a SASL mechanism of your own for the option `sasl`. Throws `MillraceError` CONFIG_INVALID if it is incomplete.
 */
export function customSasl(custom: SaslMechanism): CustomSasl {
  check('customSasl', CUSTOM_MECHANISM, custom)
  return { mechanism: 'OAUTHBEARER', token: refuseToken, custom }
}

function refuseToken(): never {
  const problem = 'the credentials of a cloud provider or a custom SASL mechanism are sent only to brokers'
  throw new MillraceError('CONFIG_INVALID', problem, { fix: 'Use separate credentials for other servers.' })
}
