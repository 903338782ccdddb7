import { readFileSync } from 'node:fs'
import { createSecureContext, type SecureContextOptions } from 'node:tls'
import { pemText } from '@millrace/base'
import { type ConfigProblem, problemsOf } from '@millrace/connect'
import type { Config } from './config.ts'

const PREFIX = 'elastic.https.ssl.'
const PEM = /-----BEGIN [A-Z ]+-----/

/** Builds the TLS options from the `elastic.https.…` settings. Throws if a file cannot be read. */
export function tlsOptions(config: Config): SecureContextOptions & { checkName: boolean } {
  const trusted = config[`${PREFIX}truststore.certificates`] ?? readConfiguredFile(config, 'truststore.location')
  const isAnyName = config[`${PREFIX}endpoint.identification.algorithm`] === ''
  return {
    ...(trusted !== null && { ca: pemText(trusted) }),
    ...readClientKey(config),
    checkName: !isAnyName,
  }
}

function readClientKey(config: Config): SecureContextOptions {
  const file = readConfiguredFile(config, 'keystore.location')
  if (file === null) return {}
  const password = config[`${PREFIX}keystore.password`]
  const pem = pemText(file)
  if (!PEM.test(pem)) return { pfx: file, passphrase: password ?? '' }
  return { cert: pem, key: pem, passphrase: config[`${PREFIX}key.password`] ?? password ?? '' }
}

function readConfiguredFile(config: Config, key: 'truststore.location' | 'keystore.location'): Buffer | null {
  const path = config[`${PREFIX}${key}`]
  return path === null || path === '' ? null : readFileSync(path)
}

/** Validates the TLS settings. Java keystores are a common mistake, so the messages explain how to convert them. */
export function tlsProblems(config: Config): readonly ConfigProblem[] {
  const check = (key: 'truststore.location' | 'keystore.location', advice: string, test: () => void) =>
    problemsOf(PREFIX + key, test, (reason) => `${reason}. ${advice}`)
  return [
    ...check(
      'truststore.location',
      'Convert a Java truststore with: keytool -list -rfc -keystore FILE > FILE.pem',
      () => {
        const file = readConfiguredFile(config, 'truststore.location')
        if (file !== null && !PEM.test(pemText(file))) throw new Error('The file has no certificates in PEM format')
      },
    ),
    ...check(
      'keystore.location',
      'Convert a JKS file with: keytool -importkeystore -srckeystore FILE -destkeystore FILE.p12 -deststoretype PKCS12',
      () => void createSecureContext(readClientKey(config)),
    ),
  ]
}
