// Runs `millrace dev` in the container image, as described in docs/start/recipes.md. Set MILLRACE_IMAGE to override the
// image from deploy/compose.yaml.
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { GenericContainer, Network, Wait } from 'testcontainers'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { createClient } from '@millrace/client'
import { freePorts } from '@millrace/testing'
import { readBack } from '../../src/harness/cluster/clients/read-back.ts'
import { BUILD_TIMEOUT_MS, buildImage, hasEngine, IMAGE, run, TIMEOUT_MS } from './image.ts'

const RECIPES = join(import.meta.dirname, '../../recipes')

/**
 * Returns a shell command that writes a record. It retries, because `millrace produce` may time out on a busy machine.
 */
function writing(bootstrap: string): string {
  return `for try in 1 2 3 4 5; do millrace produce orders -b ${bootstrap} -p 0 --value "order 1" && exit; done; exit 1`
}

describe.skipIf(!hasEngine)('the command dev of the image', () => {
  beforeAll(buildImage, BUILD_TIMEOUT_MS)

  it('serves the host and another container on one port, without being told an address', async () => {
    const [port = 0] = await freePorts(1)
    await using network = await new Network().start()
    await using _ = await new GenericContainer(IMAGE)
      .withCommand(['dev', '--port', String(port), '--topic', 'orders'])
      .withNetwork(network)
      .withNetworkAliases('kafka')
      .withExposedPorts({ container: port, host: port })
      .withWaitStrategy(Wait.forLogMessage('Millrace is ready'))
      .withStartupTimeout(TIMEOUT_MS)
      .start()
    const beside = ['run', '--rm', '--network', network.getName(), '--entrypoint', 'sh', IMAGE]
    await run('docker', [...beside, '-c', writing(`kafka:${port}`)])
    await using client = createClient({ bootstrap: [`127.0.0.1:${port}`] })
    expect((await client.admin.describeCluster()).brokers).toMatchObject([{ host: '127.0.0.1', port }])
    expect((await readBack([`127.0.0.1:${port}`], 'orders', 0)).values).toContain('order 1')
  })

  it('passes the recipe for Testcontainers', async () => {
    const args = ['--test', '--test-reporter=tap', join(RECIPES, 'testcontainers/orders.test.ts')]
    expect(await run(process.execPath, args)).toContain('# pass 1\n')
  })

  it('serves the application and the host in the recipe for Compose', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'millrace-recipe-'))
    cpSync(join(RECIPES, 'compose'), directory, { recursive: true })
    const application = `(${writing('$KAFKA_BROKERS')}) && until millrace schema list --registry $SCHEMA_REGISTRY_URL; do sleep 1; done`
    writeFileSync(join(directory, 'Dockerfile'), `FROM ${IMAGE}\nENTRYPOINT ${application}\n`)
    const [port, consolePort] = await freePorts(2)
    const project = ['compose', '--project-directory', directory, '-p', `millrace-recipe-${process.pid}`]
    const compose = (...args: string[]) =>
      run('docker', [...project, ...args], { KAFKA_PORT: port, CONSOLE_PORT: consolePort })
    onTestFinished(async () => {
      await compose('down', '--volumes', '--rmi', 'local')
      rmSync(directory, { recursive: true })
    })
    await compose('run', '--rm', 'app')

    const page = async (): Promise<string> => (await fetch(`http://127.0.0.1:${consolePort}/topics`)).text()
    await expect.poll(page, { timeout: TIMEOUT_MS, interval: 500 }).toContain('href="/topics/payments"')
    expect((await readBack([`127.0.0.1:${port}`], 'orders', 0)).values).toContain('order 1')
    await using client = createClient({ bootstrap: [`127.0.0.1:${port}`] })
    const orders = (await client.admin.listTopics()).find(({ name }) => name === 'orders')
    expect(orders?.partitions).toHaveLength(6)
  })
})
