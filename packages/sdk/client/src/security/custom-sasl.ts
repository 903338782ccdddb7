import { MillraceError } from '@millrace/base'
import { check } from '../options.ts'
import type { TokenOptions, SaslMechanism } from './mechanism.ts'
import { CUSTOM_MECHANISM } from './options.ts'

/**
 * A value for the `sasl` option that authenticates with a custom mechanism. Applications that inspect the option expect
 * a password or a token, so this type extends `TokenOptions`. Its `token` function always throws.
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
