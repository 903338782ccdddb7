import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** A certificate that OpenSSL made. */
export interface TestCertificate {
  /** A file with the private key and the certificate. */
  readonly path: string
  readonly certificate: string
  readonly key: string
}

export interface CertificateOptions {
  /** The subject alternative names, in OpenSSL's notation. Defaults to the local machine. */
  readonly names?: string
  readonly days?: number
}

const LOCAL = 'DNS:localhost,IP:127.0.0.1'
const CURVE = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes']

/** A CA for tests, with its files in its own directory. */
export class TestCa {
  readonly directory = mkdtempSync(join(tmpdir(), 'millrace-certificates-'))
  /** The file with the CA certificate. */
  readonly path = join(this.directory, 'authority.pem')
  readonly certificate: string
  private readonly keyPath = join(this.directory, 'authority.key')
  private count = 0

  constructor() {
    const extension = ['-addext', 'basicConstraints=critical,CA:TRUE']
    openssl([
      'req',
      '-x509',
      ...CURVE,
      '-subj',
      '/CN=Test Authority',
      ...extension,
      '-keyout',
      this.keyPath,
      '-out',
      this.path,
    ])
    this.certificate = readFileSync(this.path, 'utf8')
  }

  /** Issues a certificate. `subject` uses OpenSSL's notation, such as `/O=Example/CN=node-1`. */
  issue(subject: string, { names = LOCAL, days = 30 }: CertificateOptions = {}): TestCertificate {
    const path = join(this.directory, `${++this.count}.pem`)
    const [keyPath, certificatePath] = [`${path}.key`, `${path}.crt`]
    const extensions = ['-addext', `subjectAltName=${names}`, '-addext', 'basicConstraints=critical,CA:FALSE']
    const issuer = ['-CA', this.path, '-CAkey', this.keyPath, '-days', String(days)]
    openssl([
      'req',
      '-x509',
      ...CURVE,
      ...issuer,
      '-subj',
      subject,
      ...extensions,
      '-keyout',
      keyPath,
      '-out',
      certificatePath,
    ])
    const [key, certificate] = [readFileSync(keyPath, 'utf8'), readFileSync(certificatePath, 'utf8')]
    writeFileSync(path, key + certificate)
    return { path, certificate, key }
  }

  /** Deletes the files. */
  remove(): void {
    rmSync(this.directory, { recursive: true })
  }
}

/** Runs the program `openssl`, and returns what it printed. */
export function openssl(options: readonly string[]): string {
  return execFileSync('openssl', options, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
}
