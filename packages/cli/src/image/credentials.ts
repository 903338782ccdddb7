import type { Draft } from './draft.ts'

const SECRETS = '/etc/kafka/secrets'
const LOGIN_MODULE = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
/** Matches a quoted string, which is captured, or a comment in a JAAS file. */
const STRING_OR_COMMENT = /("(?:\\.|[^"\\])*")|\/\/[^\r\n]*|\/\*[^]*?\*\//g
const SECTION = /([\w.-]+)\s*\{((?:"(?:\\.|[^"\\])*"|[^"}])*)\}/g
const PLAIN_MODULE = /[\w.]*PlainLoginModule\s(?:"(?:\\.|[^"\\])*"|[^";])*;/

/** Supplies the keystores and the users of SASL/PLAIN, which Kafka's images take from files and special variables. */
export function completeCredentials(draft: Draft): void {
  const names = draft.listeners('listeners').map(({ name }) => name)
  if (names.some((name) => draft.protocol(name).endsWith('SSL'))) completeKeystores(draft)
  for (const name of names) if (draft.protocol(name).startsWith('SASL_')) completeUsers(draft, name.toLowerCase())
  // Kafka's brokers use this listener by default, wherever it stands in the list.
  if (names.includes('PLAINTEXT') && !draft.has('security.inter.broker.protocol'))
    draft.setDefault('inter.broker.listener.name', 'PLAINTEXT')
}

function completeKeystores(draft: Draft): void {
  draft.setDefault('ssl.client.auth', 'none')
  for (const store of ['keystore', 'truststore']) {
    const variable = `KAFKA_SSL_${store.toUpperCase()}_FILENAME`
    const file = draft.take(variable)
    if (file !== undefined) draft.setDefault(`ssl.${store}.location`, `${SECRETS}/${file}`, variable)
  }
  for (const secret of ['key', 'keystore', 'truststore']) {
    const variable = `KAFKA_SSL_${secret.toUpperCase()}_CREDENTIALS`
    const file = draft.take(variable)
    if (file !== undefined)
      draft.setDefault(`ssl.${secret}.password`, readFile(draft, `${SECRETS}/${file}`, variable).trim(), variable)
  }
}

function completeUsers(draft: Draft, listener: string): void {
  const key = `listener.name.${listener}.plain.sasl.jaas.config`
  const mechanisms =
    draft.get(`listener.name.${listener}.sasl.enabled.mechanisms`) ?? draft.get('sasl.enabled.mechanisms')
  if (draft.has(key) || !/PLAIN/i.test(mechanisms ?? 'PLAIN')) return
  const fromFile = jaasUsers(draft, listener)
  const module = fromFile ?? bitnamiUsers(draft)
  if (module === undefined) return
  draft.set(key, module, fromFile === undefined ? 'KAFKA_CLIENT_USERS' : 'KAFKA_OPTS')
  draft.setDefault('sasl.enabled.mechanisms', 'PLAIN')
  if (mechanisms?.toUpperCase() !== 'PLAIN')
    draft.warnings.push(
      `The users of ${draft.origin(key)} can log in to listener ${listener.toUpperCase()} only with PLAIN. For SCRAM, create them with "millrace user add"`,
    )
}

function jaasUsers(draft: Draft, listener: string): string | undefined {
  const path = /java\.security\.auth\.login\.config=["']?([^\s"']+)/.exec(draft.take('KAFKA_OPTS') ?? '')?.[1]
  if (path === undefined) return undefined
  const text = readFile(draft, path, 'KAFKA_OPTS').replaceAll(STRING_OR_COMMENT, '$1')
  const sections = new Map(Array.from(text.matchAll(SECTION), ([, name, body]) => [name, body]))
  return PLAIN_MODULE.exec(sections.get(`${listener}.KafkaServer`) ?? sections.get('KafkaServer') ?? '')?.[0]
}

function bitnamiUsers(draft: Draft): string | undefined {
  const users = draft.take('KAFKA_CLIENT_USERS')?.split(/[,; ]+/)
  if (users === undefined) return undefined
  const passwords = draft.take('KAFKA_CLIENT_PASSWORDS')?.split(/[,; ]+/) ?? []
  if (passwords.length !== users.length)
    draft.refuse('KAFKA_CLIENT_PASSWORDS', 'must have one password for each user in KAFKA_CLIENT_USERS')
  return `${LOGIN_MODULE} ${users.map((user, at) => `user_${user}=${JSON.stringify(passwords[at] ?? '')}`).join(' ')};`
}

function readFile(draft: Draft, path: string, variable: string): string {
  const text = draft.container.read(path)
  if (text === null) draft.refuse(variable, `there is no file ${path}: mount it into the container`)
  return text ?? ''
}
