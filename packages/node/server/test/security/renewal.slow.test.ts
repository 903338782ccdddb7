import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { copyFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { RateLimitedLog } from '@millrace/base'
import { MemoryLogger, memoryWorld, NodeTls, SystemClock } from '@millrace/runtime'
import { TestCa } from '@millrace/test-servers'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { KeyWatch } from '../../../../cluster/runtime/src/tls/key-watch.ts'
import { freePorts } from '../../../testing/src/ports.ts'
import { type Node, type NodeConfig, readNodeConfig, startNode } from '../../src/index.ts'

const LONG_TIMEOUT = { timeout: 30_000 }
const ca = new TestCa()
afterAll(() => ca.remove())
const old = ca.issue('/CN=node', { days: 5 })
const renewed = ca.issue('/CN=node', { days: 90 })
const { fingerprint256: NEW_FINGERPRINT, validTo: NEW_END } = new X509Certificate(renewed.certificate)
const keystore = join(ca.directory, 'node.pem')

const watch = Reflect.get(KeyWatch.prototype, 'start')
const spy = vi.spyOn(KeyWatch.prototype, 'start').mockImplementation(function (this: KeyWatch, changed) {
  watch.call(this, changed, 20)
})
afterAll(() => spy.mockRestore())

async function start(kafka: number, peer: number, more: readonly string[]): Promise<{ node: Node; tls: NodeTls }> {
  copyFileSync(old.path, keystore)
  const text = [
    'process.roles=broker,controller',
    'node.id=1',
    `controller.quorum.voters=1@127.0.0.1:${peer}`,
    'log.dirs=/data',
    `listeners=SASL_SSL://127.0.0.1:${kafka},CONTROLLER://127.0.0.1:${peer}`,
    'controller.listener.names=CONTROLLER',
    'listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT',
    'ssl.keystore.type=PEM',
    `ssl.keystore.location=${keystore}`,
    'sasl.enabled.mechanisms=SCRAM-SHA-512',
    ...more,
  ].join('\n')
  const log = new MemoryLogger()
  const tls = new NodeTls(log, new RateLimitedLog(log, new SystemClock()))
  const world = { ...memoryWorld({ name: 'n1', log }), tls }
  const node = await startNode(world, readNodeConfig(text, 'localhost').config as NodeConfig)
  onTestFinished(() => node.stop())
  await node.ready
  return { node, tls }
}

function replaceKeystore(path: string): void {
  copyFileSync(path, `${keystore}.new`)
  renameSync(`${keystore}.new`, keystore)
}

async function shownAt(port: number): Promise<string> {
  const socket = connect({ host: '127.0.0.1', port, ca: ca.certificate })
  await once(socket, 'secureConnect')
  const { fingerprint256 } = socket.getPeerCertificate()
  socket.destroy()
  return fingerprint256 === NEW_FINGERPRINT ? 'new' : 'old'
}

test('all ports of a node present a renewed certificate, and its expiry is reported', async () => {
  const [kafka = 0, peer = 0, registry = 0, pages = 0, http = 0] = await freePorts(5)
  const { tls } = await start(kafka, peer, [
    `schema.registry.listener=127.0.0.1:${registry}`,
    `console.listener=127.0.0.1:${pages}`,
    `http.listener=127.0.0.1:${http}`,
  ])
  const shown = (): Promise<unknown> => Promise.all([kafka, registry, pages, http].map(shownAt)).catch(() => null)
  await expect.poll(shown, LONG_TIMEOUT).toEqual(['old', 'old', 'old', 'old'])
  replaceKeystore(renewed.path)
  await expect.poll(shown, LONG_TIMEOUT).toEqual(['new', 'new', 'new', 'new'])
  expect(tls.certificates()).toEqual([{ listener: 'SASL_SSL', endMs: Date.parse(NEW_END) }])
}, 120_000)

test('a certificate that no port presents does not keep its old expiry in the metric', async () => {
  const [kafka = 0, peer = 0] = await freePorts(2)
  const { node, tls } = await start(kafka, peer, [])
  await node.openCluster()
  replaceKeystore(renewed.path)
  await expect.poll(() => shownAt(kafka), LONG_TIMEOUT).toBe('new')
  expect(tls.certificates()).toEqual([{ listener: 'SASL_SSL', endMs: Date.parse(NEW_END) }])
}, 120_000)
