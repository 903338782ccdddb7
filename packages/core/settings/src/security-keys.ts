import { boolean, int, list, long, password, text, type Declared } from './value-rules.ts'

const STORE_FORMATS = 'PEM or PKCS12. JKS, the default in Kafka, is accepted only if the file is actually PKCS12.'

/**
 * The TLS, authentication and authorization settings. Most can be set per listener with the prefix
 * `listener.name.NAME.`, and SASL settings also per mechanism with `listener.name.NAME.MECHANISM.`. They are read at
 * startup, and validated if a listener uses them.
 */
export const SECURITY_KEYS: Readonly<Record<string, Declared>> = {
  'connection.failed.authentication.delay.ms': [
    int({ min: 0 }),
    '100',
    'The delay before the broker responds to a failed authentication. It slows down brute-force password attacks.',
  ],
  'connections.max.reauth.ms': [
    long(),
    '0',
    'The maximum lifetime of a SASL session. Clients must re-authenticate on the same connection before the session expires, or the connection is closed. 0 means no limit other than the expiry of a token.',
  ],
  'peer.principals': [
    text,
    null,
    'The certificate principals of all nodes, in the format of super.users: User:NAME, separated by semicolons. ssl.principal.mapping.rules on the peer listener can map all nodes to one principal. Required only if nodes connect to each other over TLS.',
  ],
  'sasl.enabled.mechanisms': [
    list,
    'GSSAPI',
    'The SASL authentication mechanisms enabled on SASL listeners. Supported: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER.',
  ],
  'sasl.jaas.config': [
    password,
    null,
    'The JAAS configuration of a SASL mechanism, which defines its users. Must have a listener and mechanism prefix, such as listener.name.clients.plain.sasl.jaas.config.',
  ],
  'sasl.oauthbearer.clock.skew.seconds': [
    int(),
    '30',
    'The allowed clock skew between the node and the OAuth token issuer.',
  ],
  'sasl.oauthbearer.expected.audience': [
    list,
    '',
    'The accepted audiences (aud claim) of an OAuth token (JWT); one must match. Set it explicitly to an empty value to accept any audience.',
  ],
  'sasl.oauthbearer.expected.issuer': [text, null, 'The expected issuer (iss claim) of an OAuth token (JWT).'],
  'sasl.oauthbearer.jwks.endpoint.allow.http': [
    boolean,
    'false',
    'Allows an http: URL for the signing keys on another machine. Anyone who can alter that traffic can authenticate as any user.',
  ],
  'sasl.oauthbearer.jwks.endpoint.refresh.ms': [
    long(),
    '3600000',
    'The interval at which the cached JWKS signing keys are refreshed. A token with an unknown key triggers an immediate refresh.',
  ],
  'sasl.oauthbearer.jwks.endpoint.url': [
    text,
    null,
    'The URL at which the OAuth/OIDC provider publishes its signing keys (JWKS).',
  ],
  'sasl.oauthbearer.sub.claim.name': [
    text,
    'sub',
    'The name of the token claim that contains the user name (subject).',
  ],
  'sasl.server.max.receive.size': [
    int(),
    '524288',
    'The maximum size of a request from a client that has not yet authenticated.',
  ],
  'security.inter.broker.protocol': [
    text,
    'PLAINTEXT',
    'The security protocol that Kafka uses between brokers. Millrace nodes communicate over the peer listener, which must use SSL if this setting, or the listener in inter.broker.listener.name, specifies a protocol other than PLAINTEXT.',
  ],
  'ssl.cipher.suites': [
    list,
    '',
    'The enabled TLS cipher suites, such as TLS_AES_256_GCM_SHA384. Defaults to the cipher suites of Node.js.',
  ],
  'ssl.client.auth': [
    text,
    'none',
    'Client certificate authentication (mutual TLS, mTLS): none, requested or required. The certificate is verified against the truststore and determines the principal of the client. Must be set for a listener that uses the SSL protocol.',
  ],
  'ssl.enabled.protocols': [
    list,
    'TLSv1.2,TLSv1.3',
    'The enabled TLS protocol versions. Unless this is set, connections between nodes use only TLSv1.3.',
  ],
  'ssl.endpoint.identification.algorithm': [
    text,
    'https',
    'Hostname verification between nodes: the certificate of a node must match the host to which its peer connects. An empty value disables verification.',
  ],
  'ssl.key.password': [password, null, 'The password of the private key in the keystore.'],
  'ssl.keystore.certificate.chain': [
    password,
    null,
    'The certificate chain of the node in PEM format, as an alternative to a keystore file.',
  ],
  'ssl.keystore.key': [
    password,
    null,
    'The private key of the node in PEM format, as an alternative to a keystore file.',
  ],
  'ssl.keystore.location': [
    text,
    null,
    'The path of the keystore file, which contains the private key and certificate chain of the node. The file is reloaded when it changes, so certificates can be rotated without a restart.',
  ],
  'ssl.keystore.password': [password, null, 'The password of a PKCS12 keystore.'],
  'ssl.keystore.type': [text, 'JKS', `The format of the keystore file: ${STORE_FORMATS}`],
  'ssl.principal.mapping.rules': [
    text,
    'DEFAULT',
    'The rules that map the subject (distinguished name) of a client certificate to a principal name: a comma-separated list of RULE:pattern/replacement/ with an optional L or U for lower or upper case. DEFAULT uses the full subject.',
  ],
  'ssl.truststore.certificates': [
    password,
    null,
    'The trusted CA certificates in PEM format, as an alternative to a truststore file.',
  ],
  'ssl.truststore.location': [
    text,
    null,
    'The path of the truststore file, which contains the trusted certificate authority (CA) certificates. The file is reloaded when it changes.',
  ],
  'ssl.truststore.password': [password, null, 'The password of a PKCS12 truststore.'],
  'ssl.truststore.type': [text, 'JKS', `The format of the truststore file: ${STORE_FORMATS}`],
}

/** Whether this TLS or authentication setting can be overridden per listener. */
export function isSecurityKey(name: string): boolean {
  return Object.hasOwn(SECURITY_KEYS, name) && name !== 'security.inter.broker.protocol'
}
