import { type LoginModule, parseJaas } from '@millrace/security'
import { readFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { isUnencryptedUrl } from '@millrace/base'
import { clientCredentials } from './client-credentials.ts'
import { cloudMechanism } from './config-cloud.ts'
import type { TokenOptions } from './mechanism.ts'
import type { ClientSettings } from './options.ts'
import type { SaslOptions } from './sasl.ts'

const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'] as const
const EXTENSION = 'extension_'

/** Reads a client's `sasl.…` settings. The Java client's names take precedence over librdkafka's. */
export function saslFrom(settings: ClientSettings): SaslOptions {
  const module = readModule(settings)
  const cloud = cloudMechanism(settings, module)
  if (cloud !== null) return cloud
  const name = settings.get('sasl.mechanism') ?? settings.get('sasl.mechanisms')
  const mechanism = MECHANISMS.find((known) => known === name?.toUpperCase())
  const choices = `Use one of ${MECHANISMS.join(', ')}, AWS_MSK_IAM.`
  if (mechanism === undefined)
    throw settings.invalid('sasl.mechanism', name === null ? 'is missing' : `cannot be ${name}`, choices)
  if (mechanism === 'OAUTHBEARER') return tokenFrom(settings, module)
  const [username, password] = ['username', 'password'].map((key) =>
    module === null ? settings.get(`sasl.${key}`) : module.options.get(key),
  )
  if (username && password) return { mechanism, username, password }
  const login = mechanism === 'PLAIN' ? 'plain.PlainLoginModule' : 'scram.ScramLoginModule'
  throw settings.invalid(
    'sasl.jaas.config',
    module === null ? 'is missing' : 'has no username or no password',
    `Set sasl.jaas.config=org.apache.kafka.common.security.${login} required username="NAME" password="PASSWORD";`,
  )
}

function readModule(settings: ClientSettings): LoginModule | null {
  const text = settings.get('sasl.jaas.config')
  if (text === null) return null
  const module = parseJaas(text)
  if (typeof module !== 'string') return module
  throw settings.invalid(
    'sasl.jaas.config',
    `is not valid: ${module}`,
    'Write it as CLASS required username="NAME" password="PASSWORD"; with the semicolon.',
  )
}

function tokenFrom(settings: ClientSettings, module: LoginModule | null): TokenOptions {
  const extensions = Object.fromEntries(
    [...(module?.options ?? [])]
      .filter(([option]) => option.startsWith(EXTENSION))
      .map(([option, value]) => [option.slice(EXTENSION.length), value]),
  )
  const userClaim = settings.get('sasl.oauthbearer.sub.claim.name')
  const token = tokenSource(settings, module)
  return { mechanism: 'OAUTHBEARER', token, extensions, ...(userClaim !== null && { userClaim }) }
}

function tokenSource(settings: ClientSettings, module: LoginModule | null): () => Promise<string> {
  const url = settings.get('sasl.oauthbearer.token.endpoint.url')
  const credentials = 'sasl.oauthbearer.client.credentials.client'
  const clientId = settings.get(`${credentials}.id`) ?? module?.options.get('clientId')
  const clientSecret = settings.get(`${credentials}.secret`) ?? module?.options.get('clientSecret')
  const scope = settings.get('sasl.oauthbearer.scope') ?? module?.options.get('scope')
  const urlEncode = isEnabled(settings, 'sasl.oauthbearer.header.urlencode')
  if (url === null || !URL.canParse(url))
    throw settings.invalid(
      'sasl.oauthbearer.token.endpoint.url',
      url === null ? 'is missing' : 'is not a URL',
      'Specify the token endpoint URL of the identity provider, or file:///… for a file with a token.',
    )
  // Read the file each time, because Kubernetes and other platforms renew the token in place.
  if (url.startsWith('file:')) return async () => (await readFile(fileURLToPath(url), 'utf8')).trim()
  const allowHttp = isEnabled(settings, 'sasl.oauthbearer.token.endpoint.allow.http')
  if (isUnencryptedUrl(new URL(url)) && !allowHttp)
    throw settings.invalid(
      'sasl.oauthbearer.token.endpoint.url',
      'uses http:, which would expose the secret',
      'Use https:, or accept the risk with sasl.oauthbearer.token.endpoint.allow.http=true.',
    )
  if (clientId && clientSecret)
    return clientCredentials({ url, clientId, clientSecret, urlEncode, allowHttp, ...(scope ? { scope } : {}) })
  throw settings.invalid(
    `${credentials}.${clientId ? 'secret' : 'id'}`,
    'is missing',
    'Specify the client id and secret registered with the identity provider.',
  )
}

function isEnabled(settings: ClientSettings, key: string): boolean {
  const value = settings.get(key)?.toLowerCase() ?? 'false'
  if (value !== 'true' && value !== 'false') throw settings.invalid(key, 'is not a boolean', 'Use true or false.')
  return value === 'true'
}
