import { getCiphers } from 'node:tls'

/**
 * Translates a cipher suite's IANA name, which Kafka's settings use, to its OpenSSL name. Returns null for an
 * unsupported suite. The names of TLS 1.3 suites and OpenSSL's own names need no translation.
 */
export function openSslCipher(name: string): string | null {
  const translated = name
    .replace(/^TLS_/, '')
    .replace('_WITH_', '_')
    .replace(/^RSA_/, '')
    .replace(/AES_(128|256)(_CBC)?/, 'AES$1')
    .replace(/(CHACHA20_POLY1305)_SHA256$/, '$1')
    .replaceAll('_', '-')
  return [name, translated].find((cipher) => getCiphers().includes(cipher.toLowerCase())) ?? null
}
