import { isUnencryptedUrl } from '@millrace/base'
import { parseList, parseInteger } from '@millrace/settings'
import { type SaslSettings, type Mechanism, MECHANISMS, type VerifyToken } from '@millrace/kafka-api'
import { type LoginModule, parseJaas, type ScramMechanism } from '@millrace/security'
import type { ListenerSettings, Report } from './listener-settings.ts'
import { tokenVerifier } from './tokens.ts'

const JAAS = 'sasl.jaas.config'
const USER_OPTION = 'user_'
const NAMES = MECHANISMS.join(', ')

/** Reads a listener's `sasl.*` settings. If they are invalid, reports the problem and returns null. */
export function readSasl(settings: ListenerSettings, report: Report): SaslSettings | null {
  let valid = true
  const check: Report = (key, message) => {
    valid = false
    report(key, message)
  }
  const mechanisms = readMechanisms(settings, check)
  const general = settings.find(JAAS)
  if (general !== null)
    check(
      general.key,
      `${general.key}: must begin with the listener and the mechanism, e.g. ${settings.ownKey(JAAS, 'PLAIN')}`,
    )
  const plainUsers = mechanisms.includes('PLAIN') ? readPlainUsers(settings, check) : new Map<string, string>()
  const firstUsers = readBootstrapUsers(settings, mechanisms, check)
  const verifyToken = mechanisms.includes('OAUTHBEARER') ? readTokens(settings, check) : null
  if (!valid) return null
  const number = (key: string, mechanism?: string): number => parseInteger(settings.text(key, mechanism))
  return {
    listener: settings.name,
    mechanisms,
    plainUsers,
    firstUsers,
    verifyToken,
    sessionMs: new Map(mechanisms.map((mechanism) => [mechanism, number('connections.max.reauth.ms', mechanism)])),
    failureDelayMs: number('connection.failed.authentication.delay.ms'),
    maxRequestBytes: number('sasl.server.max.receive.size'),
  }
}

function readMechanisms(settings: ListenerSettings, report: Report): readonly Mechanism[] {
  const found = settings.find('sasl.enabled.mechanisms')
  if (found === null) {
    report(
      'sasl.enabled.mechanisms',
      `sasl.enabled.mechanisms is missing: it defines how clients authenticate on listener ${settings.name}. Write e.g. sasl.enabled.mechanisms=SCRAM-SHA-512`,
    )
    return []
  }
  const names = parseList(found.value).map((name) => name.toUpperCase())
  for (const name of names) {
    if (MECHANISMS.includes(name as Mechanism)) continue
    const why = name === 'GSSAPI' ? 'Kerberos (GSSAPI) is not supported' : `there is no mechanism ${name}`
    report(found.key, `${found.key}: ${why}; use ${NAMES}`)
  }
  return names as readonly Mechanism[]
}

function readPlainUsers(settings: ListenerSettings, report: Report): ReadonlyMap<string, string> {
  const key = settings.ownKey(JAAS, 'PLAIN')
  const example = `${key}=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="PASSWORD";`
  const module = readModule(settings, { mechanism: 'PLAIN', expected: 'PlainLoginModule' }, report)
  if (module === null) {
    if (settings.find(JAAS, 'PLAIN')?.key !== key)
      report(key, `${key} is missing: it defines the users of PLAIN. Write ${example}`)
    return new Map()
  }
  const users = new Map<string, string>()
  for (const [option, password] of module.options) {
    if (!option.startsWith(USER_OPTION)) continue
    if (password === '') report(key, `${key}: ${option} has no password`)
    users.set(option.slice(USER_OPTION.length), password)
  }
  if (users.size === 0) report(key, `${key}: it has no users, so no client could authenticate. Write ${example}`)
  return users
}

/**
 * Reads the SCRAM user in `sasl.jaas.config`. A Kafka broker logs in as this user. Millrace instead treats it as a
 * bootstrap user: a first account from which the other users can be created.
 */
function readBootstrapUsers(
  settings: ListenerSettings,
  mechanisms: readonly Mechanism[],
  report: Report,
): SaslSettings['firstUsers'] {
  const users = new Map<ScramMechanism, { name: string; password: string }>()
  for (const mechanism of mechanisms) {
    if (mechanism !== 'SCRAM-SHA-256' && mechanism !== 'SCRAM-SHA-512') continue
    const module = readModule(settings, { mechanism, expected: 'ScramLoginModule' }, report)
    const [name, password] = [module?.options.get('username') ?? '', module?.options.get('password') ?? '']
    if (name !== '' && password !== '') users.set(mechanism, { name, password })
    else if (name !== '' || password !== '')
      report(
        settings.ownKey(JAAS, mechanism),
        `${settings.ownKey(JAAS, mechanism)}: it must have both username and password`,
      )
  }
  return users
}

function readModule(
  settings: ListenerSettings,
  { mechanism, expected }: { readonly mechanism: Mechanism; readonly expected: string },
  report: Report,
): LoginModule | null {
  const key = settings.ownKey(JAAS, mechanism)
  const found = settings.find(JAAS, mechanism)
  if (found === null || found.key !== key) return null
  const module = parseJaas(found.value)
  if (typeof module !== 'string' && module.name === expected) return module
  const problem = typeof module === 'string' ? module : `the login module must be ${expected}`
  report(key, `${key}: ${problem}`)
  return null
}

function readTokens(settings: ListenerSettings, report: Report): VerifyToken | null {
  const text = (name: string): string => settings.text(`sasl.oauthbearer.${name}`, 'OAUTHBEARER')
  const [url, issuer] = [text('jwks.endpoint.url'), text('expected.issuer')]
  const missing = (name: string, example: string): void =>
    report(
      `sasl.oauthbearer.${name}`,
      `sasl.oauthbearer.${name} is missing: tokens are checked with it. Write e.g. sasl.oauthbearer.${name}=${example}`,
    )
  const allowsHttp = /^true$/i.test(text('jwks.endpoint.allow.http').trim())
  if (url === '') missing('jwks.endpoint.url', 'https://login.example.com/.well-known/jwks.json')
  else if (!/^(https?|file):/.test(url) || !URL.canParse(url))
    report(
      'sasl.oauthbearer.jwks.endpoint.url',
      `sasl.oauthbearer.jwks.endpoint.url=${url}: must be a URL that begins with https: or file:`,
    )
  else if (isUnencryptedUrl(new URL(url)) && !allowsHttp)
    report(
      'sasl.oauthbearer.jwks.endpoint.url',
      'sasl.oauthbearer.jwks.endpoint.url uses http:, so anyone who can alter that traffic could authenticate as any user. Use https:, or accept the risk with sasl.oauthbearer.jwks.endpoint.allow.http=true',
    )
  if (issuer === '') missing('expected.issuer', 'https://login.example.com')
  if (!settings.has('sasl.oauthbearer.expected.audience'))
    missing('expected.audience', 'kafka, or leave the value empty to accept tokens for any audience')
  if (url === '' || !URL.canParse(url)) return null
  return tokenVerifier({
    url: new URL(url),
    issuer,
    audience: parseList(text('expected.audience')),
    clockSkewSeconds: parseInteger(text('clock.skew.seconds')),
    refreshMs: parseInteger(text('jwks.endpoint.refresh.ms')),
    nameClaim: text('sub.claim.name'),
  })
}
