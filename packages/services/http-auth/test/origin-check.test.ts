import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { localDomains, originProblem } from '../src/origin-check.ts'

const names = {
  own: ['worker-1.example'],
  domains: ['corp.example.com'],
  further: ['connect.example'],
  origin: 'https://console.example',
  advice: { name: 'Set the names.', origin: 'Set the origins.' },
}

it.each([
  [{ host: '10.0.0.5:8083' }],
  [{ host: '[::1]:8083' }],
  [{ host: 'localhost:8083' }],
  [{ host: 'connect' }],
  [{ host: 'connect.kafka.svc.cluster.local:8083' }],
  [{ host: 'WORKER-1.example.:8083' }],
  [{ host: 'connect.example' }],
  [{ host: 'connect.kafka:8083' }],
  [{ host: 'connect-0.connect:8083' }],
  [{ host: 'connect.kafka_default:8083' }],
  [{ host: 'connect.service.consul' }],
  // The headers that Node's `fetch` sends.
  [{ host: 'connect.kafka:8083', 'accept-language': '*', 'sec-fetch-mode': 'cors' }],
  [{ host: 'connect-2.corp.example.com:8083' }],
  [{}],
  [{ host: 'connect:8083', origin: 'http://connect:8083' }],
  [{ host: 'connect', origin: 'https://console.example' }],
  // A TLS proxy that rewrites `Host` to the worker's address.
  [{ host: '10.0.0.5:8083', origin: 'https://connect.example' }],
  // A page whose own server proxies its requests.
  [{ host: 'connect:8083', origin: 'https://ui.example', 'sec-fetch-site': 'same-origin' }],
])('answers a program or page with %j', (headers) => {
  expect(originProblem(headers, names)).toBeNull()
})

it.each([
  [{ host: 'evilcorp.example.com' }, /Set the names/],
  [{ host: 'evil.dev' }, /Set the names/],
  [{ host: 'evil.de' }, /Set the names/],
  [{ host: 'evil.xn--p1ai' }, /Set the names/],
  // A browser may not use this name, because `.kafka` could become a public domain.
  [{ host: 'evil.kafka', 'accept-language': 'en' }, /Set the names/],
  [
    { host: 'evil.kafka', 'accept-language': '*', 'sec-fetch-mode': 'cors', 'sec-fetch-site': 'same-origin' },
    /Set the names/,
  ],
  [{ host: 'evil.example:8083' }, /does not accept the host name evil.example. Set the names/],
  [{ host: 'evil.example:8083', origin: 'http://evil.example:8083' }, /Set the names/],
  [{ host: '10.0.0.5:8083', origin: 'http://evil.example' }, /Set the origins/],
  [{ host: '10.0.0.5:8083', origin: 'http://10.0.0.5:3000' }, /Set the origins/],
  [{ host: '10.0.0.5:8083', origin: 'https://ui.example', 'sec-fetch-site': 'same-site' }, /Set the origins/],
  [{ host: '10.0.0.5:8083', origin: 'null' }, /Set the origins/],
])('refuses a page with %j', (headers, message) => {
  expect(originProblem(headers, names)).toMatch(message)
})

it('reads the domains of its network, but no top-level domain', () => {
  const directory = mkdtempSync(join(tmpdir(), 'resolv-'))
  const path = join(directory, 'resolv.conf')
  writeFileSync(path, 'nameserver 10.0.0.1\nsearch Corp.Example.com. com\toffice.example.com\noptions ndots:5\n')
  expect(localDomains(path)).toEqual(['corp.example.com', 'office.example.com'])
  expect(localDomains(`${path}.none`)).toEqual([])
  rmSync(directory, { recursive: true })
})
