import { int, list, long, password, text, type Declared } from './value-rules.ts'

const STORE_TYPE = 'PEM or PKCS12. JKS, the default of Kafka, is accepted for files that are PKCS12 in fact.'

/**
 * The settings of encryption, authentication and access control. Most can be set for one listener with the prefix `listener.name.NAME.`, and those of
 * SASL for one mechanism with `listener.name.NAME.MECHANISM.`. They are read at the start, and their values are checked there if a listener needs them.
 */
export const SECURITY_KEYS: Readonly<Record<string, Declared>> = {
  'connection.failed.authentication.delay.ms': [
    int({ min: 0 }),
    '100',
    'How long a client that failed to log in waits for the answer. It slows down attempts to guess a password.',
  ],
  'connections.max.reauth.ms': [
    long(),
    '0',
    'How long a login with SASL is valid. Clients log in again on the same connection before; a connection whose login has expired is closed. 0 means no limit, except that of a token.',
  ],
  'peer.principals': [
    text,
    null,
    'The names of the certificates of all nodes, as in super.users: User:NAME, separated by semicolons. ssl.principal.mapping.rules of the listener for nodes can give all nodes one name. Only needed if nodes connect to each other with TLS.',
  ],
  'sasl.enabled.mechanisms': [
    list,
    'GSSAPI',
    'How clients can log in on listeners with SASL: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER.',
  ],
  'sasl.jaas.config': [
    password,
    null,
    'The users of a mechanism. Always with a prefix, such as listener.name.clients.plain.sasl.jaas.config.',
  ],
  'sasl.oauthbearer.clock.skew.seconds': [
    int(),
    '30',
    'How much the clocks of the node and of the issuer of tokens may differ.',
  ],
  'sasl.oauthbearer.expected.audience': [
    list,
    '',
    'A token must be for one of these audiences. An empty value, which must be written, accepts tokens for any.',
  ],
  'sasl.oauthbearer.expected.issuer': [text, null, 'The issuer of tokens.'],
  'sasl.oauthbearer.jwks.endpoint.refresh.ms': [
    long(),
    '3600000',
    'How long the keys of the issuer are used before they are read again. A token with an unknown key causes that at once.',
  ],
  'sasl.oauthbearer.jwks.endpoint.url': [text, null, 'Where the issuer publishes its keys (JWKS).'],
  'sasl.oauthbearer.sub.claim.name': [text, 'sub', 'The claim of a token that has the name of the user.'],
  'sasl.server.max.receive.size': [int(), '524288', 'The largest request of a client that has not logged in yet.'],
  'security.inter.broker.protocol': [
    text,
    'PLAINTEXT',
    'What Kafka uses between brokers. In Millrace nodes connect to each other on the listener for nodes, which must use SSL if this setting, or the listener in inter.broker.listener.name, has another protocol than PLAINTEXT.',
  ],
  'ssl.cipher.suites': [
    list,
    '',
    'The cipher suites of TLS, such as TLS_AES_256_GCM_SHA384. Default: those of Node.js.',
  ],
  'ssl.client.auth': [
    text,
    'none',
    'none, requested or required: whether clients need a certificate that ssl.truststore accepts. It names the client. A listener with the protocol SSL must have this setting.',
  ],
  'ssl.enabled.protocols': [
    list,
    'TLSv1.2,TLSv1.3',
    'The versions of TLS. Nodes use only TLSv1.3 between them, unless this is set.',
  ],
  'ssl.endpoint.identification.algorithm': [
    text,
    'https',
    'Whether the certificate of a node must be valid for the host to which another node connects. Empty: not.',
  ],
  'ssl.key.password': [password, null, 'The password of the private key.'],
  'ssl.keystore.certificate.chain': [
    password,
    null,
    'The certificate of the node and those of its issuers, as PEM text instead of a file.',
  ],
  'ssl.keystore.key': [password, null, 'The private key of the node, as PEM text instead of a file.'],
  'ssl.keystore.location': [
    text,
    null,
    'The file with the private key and the certificates of the node. It is read again when it changes.',
  ],
  'ssl.keystore.password': [password, null, 'The password of a PKCS12 file.'],
  'ssl.keystore.type': [text, 'JKS', STORE_TYPE],
  'ssl.principal.mapping.rules': [
    text,
    'DEFAULT',
    'How the subject of a certificate becomes the name of a client: RULE:pattern/replacement/L or /U, separated by commas. DEFAULT is the whole subject.',
  ],
  'ssl.truststore.certificates': [password, null, 'The trusted certificates, as PEM text instead of a file.'],
  'ssl.truststore.location': [
    text,
    null,
    'The file with the certificate authorities whose certificates are accepted. It is read again when it changes.',
  ],
  'ssl.truststore.password': [password, null, 'The password of a PKCS12 file.'],
  'ssl.truststore.type': [text, 'JKS', STORE_TYPE],
}

/** Whether each listener can have its own value of a setting of encryption and logins. */
export function isSecurityKey(name: string): boolean {
  return Object.hasOwn(SECURITY_KEYS, name) && name !== 'security.inter.broker.protocol'
}
