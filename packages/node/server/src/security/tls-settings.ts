import type { NamedValue, TlsSettings, TlsStore, TlsVersion } from '@millrace/base'
import { parseList } from '@millrace/settings'
import type { ListenerSettings, Report } from './listener-settings.ts'

const VERSIONS: readonly string[] = ['TLSv1.2', 'TLSv1.3'] satisfies readonly TlsVersion[]
const CLIENT_AUTH: readonly string[] = ['none', 'requested', 'required'] satisfies readonly TlsSettings['clientAuth'][]
const STORE_TYPES: readonly string[] = ['PEM', 'PKCS12', 'JKS'] satisfies readonly TlsStore['type'][]

/** The users of a TLS listener: clients with certificates, clients that authenticate with SASL, or nodes. */
export type TlsUse = 'clients' | 'sasl' | 'nodes'

/** Reads a listener's `ssl.*` settings. If they are invalid, reports the problem and returns null. */
export function readTls(settings: ListenerSettings, use: TlsUse, report: Report): TlsSettings | null {
  const clientAuth = use === 'nodes' ? 'required' : readClientAuth(settings, use, report)
  const keystore = readKeystore(settings, report)
  const truststore = clientAuth === 'none' ? null : readTruststore(settings, use, report)
  const versions = readVersions(settings, use, report)
  if (clientAuth === null || keystore === null || versions === null) return null
  if (truststore === null && clientAuth !== 'none') return null
  return {
    listener: settings.name,
    keystore,
    truststore,
    clientAuth,
    versions,
    cipherSuites: settings.find('ssl.cipher.suites'),
  }
}

/**
 * Reads `ssl.client.auth`. As in Kafka, a SASL listener ignores the setting unless it has the prefix
 * `listener.name.NAME.` (KIP-684).
 */
function readClientAuth(settings: ListenerSettings, use: TlsUse, report: Report): TlsSettings['clientAuth'] | null {
  if (use === 'sasl' && !settings.hasOwn('ssl.client.auth')) return 'none'
  const found = settings.find('ssl.client.auth')
  if (found === null) return 'none'
  const { key, value } = found
  const clientAuth = value.toLowerCase()
  if (CLIENT_AUTH.includes(clientAuth)) return clientAuth as TlsSettings['clientAuth']
  report(key, `${key}=${value}: must be none, requested or required`)
  return null
}

function readKeystore(settings: ListenerSettings, report: Report): TlsStore | null {
  const location = settings.find('ssl.keystore.location')
  const certificates = location === null ? settings.find('ssl.keystore.certificate.chain') : null
  const key = location === null ? settings.find('ssl.keystore.key') : null
  const store = readStore(settings, 'ssl.keystore', { location, certificates, key }, report)
  if (store === null || location !== null) return store
  if (certificates === null && key === null) {
    report(
      'ssl.keystore.location',
      `ssl.keystore.location is missing: listener ${settings.name} needs a private key and a certificate. Write ssl.keystore.type=PEM and the file that has both, e.g. ssl.keystore.location=/etc/millrace/node.pem`,
    )
    return null
  }
  const missing = certificates === null ? 'ssl.keystore.certificate.chain' : 'ssl.keystore.key'
  if (certificates !== null && key !== null) return store
  report(
    missing,
    `${missing} is missing: ${(certificates ?? key)?.key} needs it. Write both as PEM text, or use ssl.keystore.location`,
  )
  return null
}

function readTruststore(settings: ListenerSettings, use: TlsUse, report: Report): TlsStore | null {
  const location = settings.find('ssl.truststore.location')
  const certificates = location === null ? settings.find('ssl.truststore.certificates') : null
  if (location === null && certificates === null) {
    const why =
      use === 'nodes'
        ? 'it decides which certificates of other nodes are valid'
        : 'ssl.client.auth asks clients for certificates'
    report(
      'ssl.truststore.location',
      `ssl.truststore.location is missing for listener ${settings.name}: ${why}. Write ssl.truststore.type=PEM and the file with the CA certificate, e.g. ssl.truststore.location=/etc/millrace/ca.pem`,
    )
    return null
  }
  return readStore(settings, 'ssl.truststore', { location, certificates, key: null }, report)
}

type Content = Pick<TlsStore, 'location' | 'certificates' | 'key'>

function readStore(
  settings: ListenerSettings,
  prefix: 'ssl.keystore' | 'ssl.truststore',
  content: Content,
  report: Report,
): TlsStore | null {
  const typeKey = settings.find(`${prefix}.type`)
  const type = settings.text(`${prefix}.type`).toUpperCase()
  const password = settings.find(`${prefix}.password`)
  const hasText = content.location === null && (content.certificates ?? content.key) !== null
  const problem = !STORE_TYPES.includes(type)
    ? ([typeKey, `must be PEM or PKCS12`] as const)
    : hasText && type !== 'PEM'
      ? ([typeKey ?? content.certificates ?? content.key, `${prefix}.type must be PEM for text`] as const)
      : type === 'PEM' && password !== null
        ? ([
            password,
            'must be removed: a PEM file has no password. That of the private key is ssl.key.password',
          ] as const)
        : null
  if (problem === null)
    return { ...content, type: type as TlsStore['type'], password, keyPassword: settings.find('ssl.key.password') }
  const [{ key }, message] = problem as readonly [NamedValue, string]
  report(key, `${key}: ${message}`)
  return null
}

/**
 * Reads the enabled TLS versions. Inter-node connections default to the newest only, because all peers are Millrace
 * nodes.
 */
function readVersions(settings: ListenerSettings, use: TlsUse, report: Report): readonly TlsVersion[] | null {
  const found = settings.find('ssl.enabled.protocols')
  if (found === null) return use === 'nodes' ? ['TLSv1.3'] : ['TLSv1.2', 'TLSv1.3']
  const versions = parseList(found.value)
  if (versions.length > 0 && versions.every((version) => VERSIONS.includes(version)))
    return versions as readonly TlsVersion[]
  report(found.key, `${found.key}=${found.value}: must be TLSv1.2, TLSv1.3 or both; older versions are not secure`)
  return null
}
