import { describe, expect, it } from 'vitest'
import { diagnoseCertificate, type PresentedCertificate } from '../../src/doctor/certificates.ts'

describe('the doctor explains a certificate that', () => {
  const now = new Date('2026-06-01T00:00:00Z')
  const valid: PresentedCertificate = {
    address: 'kafka-1:9092',
    refusal: null,
    names: 'DNS:kafka-1',
    issuer: 'Example CA',
    validFrom: new Date('2026-01-01'),
    validTo: new Date('2028-01-01'),
  }
  it.each([
    ['has expired', { validTo: new Date('2026-05-31'), refusal: 'CERT_HAS_EXPIRED' }, /expired on 2026-05-31/],
    [
      'begins later',
      { validFrom: new Date('2026-06-02'), refusal: 'CERT_NOT_YET_VALID' },
      /not valid before 2026-06-02/,
    ],
    ['is for others', { refusal: 'ERR_TLS_CERT_ALTNAME_INVALID' }, /for other hosts: DNS:kafka-1/],
    ['has an untrusted CA', { refusal: 'SELF_SIGNED_CERT_IN_CHAIN' }, /CA "Example CA", which this client/],
    ['expires soon', { validTo: new Date('2026-06-15') }, /expires in 14 days, on 2026-06-15/],
  ])('%s', (_what, change, message) => {
    expect(diagnoseCertificate({ ...valid, ...change }, now)[0]?.message).toMatch(message)
    expect(diagnoseCertificate(valid, now)).toEqual([])
  })
})
