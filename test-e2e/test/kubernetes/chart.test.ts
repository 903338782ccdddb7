// Takes two Helm releases through the procedures of docs/operate/kubernetes.md, in a real Kubernetes and under load.
import { spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, type TestContext, vi } from 'vitest'
import { type CertificateAuthority, createCa } from '@millrace/certificates'
import { buildReleasedImage } from '../../src/harness/cluster/released-image.ts'
import { LAST_RELEASE, releasedMain, releases } from '../../src/harness/cluster/released-program.ts'
import { execute, HAS_KUBERNETES, type Kubernetes, openKubernetes } from '../../src/harness/kubernetes/cluster.ts'
import { HelmRelease } from '../../src/harness/kubernetes/helm-release.ts'

const { MILLRACE_KUBE_REPOSITORY: REPOSITORY = 'millrace', MILLRACE_KUBE_TAG } = process.env
const TAG = MILLRACE_KUBE_TAG ?? `test-${randomUUID().slice(0, 8)}`
const IMAGE = `${REPOSITORY}:${TAG}`
const SMALL = [`image.repository=${REPOSITORY}`, 'resources.requests.cpu=100m', 'storage.size=2Gi', 'consolePort=0']
const SEND_INTERVAL_MS = 100
const POLL = { timeout: 300_000, interval: 5_000 }
const TIMEOUT_MS = 2_700_000

const succeeds = (...args: string[]): boolean => spawnSync('docker', args, { stdio: 'ignore' }).status === 0

let directory: string
let cluster: Kubernetes | undefined

async function openRelease({ onTestFinished }: TestContext): Promise<HelmRelease> {
  const release = new HelmRelease(cluster as Kubernetes)
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') process.stdout.write(`${await release.describe()}\n`)
    await release.close()
  })
  await release.open(IMAGE)
  return release
}

/** Writes with acks=all during `work`. Checks that no write fails and that each record is stored once. */
async function underLoad(release: HelmRelease, work: () => Promise<void>): Promise<readonly string[]> {
  await release.millrace('topic create load --partitions 10 --config message.timestamp.type=LogAppendTime')
  const producer = release.start('produce', 'load', '--key-separator=:')
  const outcome = producer.then(() => 'acknowledged', String)
  const sent: string[] = []
  const timer = setInterval(() => {
    sent.push(`${sent.length}@${Date.now()}`)
    producer.child.stdin?.write(`${sent.length}:${sent.at(-1)}\n`)
  }, SEND_INTERVAL_MS)
  await work().finally(() => {
    clearInterval(timer)
    producer.child.stdin?.end()
  })
  expect(await outcome).toBe('acknowledged')
  await expectStored(release, sent)
  return sent
}

async function expectStored(release: HelmRelease, sent: readonly string[]): Promise<void> {
  const lines = (await release.millrace('consume load --until-end --json')).split('\n')
  const records = lines.map((line) => JSON.parse(line) as { value: string; timestamp: number | string })
  expect(records.map(({ value }) => value).toSorted()).toEqual(sent.toSorted())
  const waits = records.map(({ value, timestamp }) => Number(new Date(timestamp)) - Number(value.split('@')[1]))
  const longestMs = Math.max(...waits)
  const end = new Date(records[waits.indexOf(longestMs)]?.timestamp ?? 0).toISOString()
  process.stdout.write(`All ${sent.length} records are stored. The longest wait was ${longestMs} ms, until ${end}.\n`)
}

/** Checks that Helm fails with the advice, and leaves the StatefulSet as it is. */
async function expectRefusal(release: HelmRelease, change: string | (() => Promise<unknown>), advice: string) {
  const generation = () => release.kubectl('get', 'statefulset/millrace', '--output=jsonpath={.metadata.generation}')
  const before = await generation()
  await expect(typeof change === 'string' ? release.upgrade(change) : change()).rejects.toThrow(advice)
  expect(await generation()).toBe(before)
}

async function expectCleanUninstall(release: HelmRelease): Promise<void> {
  await release.helm('uninstall')
  const selector = '--selector=app.kubernetes.io/instance=millrace'
  await vi.waitFor(
    async () =>
      expect(await release.kubectl('get', 'jobs,pods,configmaps,services', selector, '--output=name')).toBe(''),
    POLL,
  )
}

/** Stores the files of `security init` in the Secret `secure`, and returns the administrator's file. */
async function initSecurity(release: HelmRelease, nodes: number): Promise<string> {
  const cwd = join(directory, 'secure')
  // The settings must be those of the release, which rejects newer ones.
  const main = await releasedMain(LAST_RELEASE)
  await execute(process.execPath, main, 'security', 'init', cwd, '--hosts', release.hosts(nodes).join())
  const read = (name: string): string => readFileSync(join(cwd, name), 'utf8')
  const names = globSync('node-*.properties', { cwd })
  await release.putSecret('secure', Object.fromEntries(names.map((name) => [name, read(name)])))
  return read('admin.properties')
}

/** Writes the Secrets that cert-manager would write. */
async function issueCertificates(release: HelmRelease, ca: CertificateAuthority): Promise<void> {
  for (const [at, host] of release.hosts(3).entries()) {
    const { key, certificate } = ca.issue({ name: 'millrace-node', hosts: [host] })
    await release.putSecret(`millrace-${at}-tls`, { 'tls.key': key, 'tls.crt': certificate, 'ca.crt': ca.certificate })
  }
}

async function growAndShrink(release: HelmRelease): Promise<void> {
  const pods = await release.pods()
  await release.upgrade('nodes=5')
  await release.millrace('cluster balance')
  await expectRefusal(release, 'nodes=3', 'millrace cluster drain 4 && millrace cluster drain 5')
  for (const id of [5, 4]) await release.millrace(`cluster drain ${id}`)
  await release.helm('upgrade', 'deploy/helm', '--reuse-values', '--set=nodes=3')
  for (const id of [5, 4]) await release.millrace(`cluster drain ${id} --remove`)
  await release.kubectl('delete', 'pvc', 'data-millrace-3', 'data-millrace-4')
  expect(await release.pods()).toEqual(pods)
}

async function replacePod(release: HelmRelease, ...objects: readonly string[]): Promise<void> {
  await release.kubectl('delete', ...objects)
  await vi.waitFor(async () => expect(await release.pods()).toHaveLength(3), POLL)
  await release.settle()
}

async function switchToCertificates(release: HelmRelease, ca: CertificateAuthority): Promise<void> {
  await issueCertificates(release, ca)
  await release.putSecret('password', { password: 'example' })
  await release.logIn(
    [
      'security.protocol=SASL_SSL',
      'sasl.mechanism=SCRAM-SHA-512',
      'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="example";',
      'ssl.truststore.type=PEM',
      `ssl.truststore.certificates=${ca.certificate.replaceAll('\n', '\\n')}`,
    ].join('\n'),
  )
  const values = 'security.tlsSecret=\\{pod}-tls,security.adminSecret=password,apply.secret=admin'
  await expectRefusal(release, values, 'delete statefulset millrace --cascade=foreground')
  await release.kubectl('delete', 'statefulset', 'millrace', '--cascade=foreground')
  const isKnown = (host: string): Promise<string> =>
    release.kubectl('exec', 'client', '--', 'node', '-e', `dns.lookup('${host}', (error) => console.log(!error))`)
  for (const host of release.hosts(3)) await vi.waitFor(async () => expect(await isKnown(host)).toBe('false'), POLL)
  // Every Kubernetes node has this label, but not every node has a zone.
  await release.upgrade(values, 'rack.enabled=true,rack.label=kubernetes.io/os')
}

describe.skipIf(!HAS_KUBERNETES || !succeeds('info') || !releases.includes(LAST_RELEASE))('in Kubernetes', () => {
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'millrace-kubernetes-'))
    const released = `${REPOSITORY}:${LAST_RELEASE}`
    await buildReleasedImage(LAST_RELEASE, released)
    if (TAG !== MILLRACE_KUBE_TAG) await execute('docker', 'build', '-f', 'deploy/Dockerfile', '-t', IMAGE, '.')
    await execute('sh', '-c', `git archive ${LAST_RELEASE} deploy/helm | tar -x -C "$0"`, directory)
    cluster = await openKubernetes(directory)
    for (const image of [released, IMAGE]) await cluster.load(image)
  }, TIMEOUT_MS)

  afterAll(async () => {
    await cluster?.stop()
    if (TAG !== MILLRACE_KUBE_TAG) succeeds('image', 'rm', '--no-prune', IMAGE)
    if (cluster !== undefined) rmSync(directory, { recursive: true, force: true })
  })

  const options = { concurrent: true, timeout: TIMEOUT_MS }

  it('a secured release is upgraded, grows, shrinks, and survives losing a pod and a volume', options, async (test) => {
    const release = await openRelease(test)
    await release.logIn(await initSecurity(release, 3))
    await release.install(join(directory, 'deploy/helm'), [
      ...SMALL,
      `image.tag=${LAST_RELEASE}`,
      'security.secret=secure',
    ])
    await underLoad(release, async () => {
      await expectRefusal(release, 'nodes=5', 'has no node-4.properties')
      await initSecurity(release, 5)
      await expectRefusal(release, 'nodes=5', 'rollout restart')
      expect(await release.upgrade(`image.tag=${TAG}`, 'apply.secret=admin')).toContain(
        `${release.hosts(1).join()}:9092`,
      )
      const keys = await release.kubectl('exec', 'millrace-1', '--', 'sh', '-c', 'echo /etc/millrace*/node-*')
      expect(keys).toBe('/etc/millrace/node-2.properties')
      await growAndShrink(release)
      await replacePod(release, 'pod/millrace-0')
      await replacePod(release, 'pvc/data-millrace-1', 'pod/millrace-1')
    })
    expect(await release.helm('test', '--logs')).toContain(`${release.hosts(3)[2]}:8080 is ready.`)
    await expectRefusal(release, 'nodes=1', 'the quorum would lose voters')
    await expectRefusal(release, 'nodes=1,controllers=1', 'millrace quorum remove-controller 2')
    await expectRefusal(release, 'settings.num\\.partitons=6', 'num.partitions')
    await expectCleanUninstall(release)
  })

  it('an open release with any UID changes its processes and its volume size, and gets TLS', options, async (test) => {
    const release = await openRelease(test)
    const user = ['runAsUser', 'runAsGroup', 'fsGroup'].map((key) => `podSecurityContext.${key}=54321`)
    await release.install('deploy/helm', [...SMALL, ...user, `image.tag=${TAG}`, 'networkPolicy.enabled=true'])
    const sent = await underLoad(release, async () => {
      await release.upgrade('processes=2')
      await release.millrace('cluster balance')
      await expectRefusal(release, () => release.helm('rollback', '1'), 'millrace cluster drain 1001')
      for (const id of [1001, 1002, 1003]) await release.millrace(`cluster drain ${id}`)
      await release.helm('rollback', '1')
      await release.settle()
      for (const id of [1001, 1002, 1003]) await release.millrace(`cluster drain ${id} --remove`)

      const pods = await release.pods()
      await expectRefusal(release, 'storage.size=3Gi', 'delete statefulset millrace --cascade=orphan')
      await release.kubectl('delete', 'statefulset', 'millrace', '--cascade=orphan')
      await release.upgrade('storage.size=3Gi', 'apply.file=topics:\n  applied:\n')
      expect(await release.pods()).toEqual(pods)
      expect(await release.kubectl('logs', 'job/millrace-apply')).toContain('applied')
    })
    const ca = createCa({ name: 'Example CA' })
    await switchToCertificates(release, ca)
    await issueCertificates(release, ca)
    await vi.waitFor(
      async () => expect(await release.kubectl('logs', 'millrace-0')).toContain('uses the new certificate'),
      POLL,
    )
    expect(await release.millrace('cluster describe --json')).toContain('"rack":"linux"')
    await expectStored(release, sent)
    await release.helm('test')
    await expectCleanUninstall(release)
  })
})
