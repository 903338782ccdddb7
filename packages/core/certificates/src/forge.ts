import { createRequire } from 'node:module'
import { MillraceError } from '@millrace/base'
import type forge from 'node-forge'

/** Adds the functions that `@types/node-forge` lacks. */
type Forge = typeof forge & {
  readonly pki: {
    getTBSCertificate(certificate: forge.pki.Certificate): forge.asn1.Asn1
    certificateExtensionsFromAsn1(value: forge.asn1.Asn1): readonly { name?: string; subjectKeyIdentifier?: string }[]
  }
}

/**
 * Loads node-forge on first use, so that a program with only PEM files never does. `@millrace/client` has it only as an
 * optional peer dependency, and a user's bundle does not contain it.
 */
export function loadForge(): Forge {
  // The packaging finds the dependency by the name of this function.
  const lazyPackage = createRequire(import.meta.url)
  try {
    return lazyPackage('node-forge') as Forge
  } catch (cause) {
    throw new MillraceError('CONFIG_INVALID', 'the package node-forge is not installed', {
      cause,
      fix: 'Run "npm install node-forge" where the program runs.',
    })
  }
}

export function derBytes(value: forge.asn1.Asn1): Buffer {
  return Buffer.from(loadForge().asn1.toDer(value).getBytes(), 'latin1')
}
