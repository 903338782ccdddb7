import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ListBucketsCommand, S3Client } from '@aws-sdk/client-s3'
import { freePorts } from '@millrace/testing'
import { ensureInstalled } from './every-column/installed-server.ts'
import { ScratchServer } from './scratch-server.ts'

export const SEAWEEDFS_KEYS = { accessKeyId: 'test', secretAccessKey: 'test-secret' }

const PARTS = ['s3', 'master', 'volume', 'filer']
const PORT_FLAGS = PARTS.flatMap((part) => [`-${part}.port`, `-${part}.port.grpc`])

/** An S3 server without buckets. */
export interface SeaweedFs extends AsyncDisposable {
  readonly endpoint: string
  readonly client: S3Client
}

/** Starts SeaweedFS from conda-forge on free ports of the loopback interface. */
export async function startSeaweedFs(): Promise<SeaweedFs> {
  const program = join(await ensureInstalled('seaweedfs=4.18'), 'bin/weed')
  const server = new ScratchServer()
  const { directory } = server
  const ports = await freePorts(PORT_FLAGS.length)
  const credentials = [{ accessKey: SEAWEEDFS_KEYS.accessKeyId, secretKey: SEAWEEDFS_KEYS.secretAccessKey }]
  writeFileSync(
    join(directory, 's3.json'),
    JSON.stringify({ identities: [{ name: 'test', credentials, actions: ['Admin'] }] }),
  )
  const endpoint = `http://127.0.0.1:${ports[0]}`
  const client = new S3Client({ endpoint, region: 'us-east-1', forcePathStyle: true, credentials: SEAWEEDFS_KEYS })
  await server.start({
    command: [program, ...serverArguments(directory, ports)],
    // Use one volume per bucket. With more, a new SeaweedFS master stalls writes for 15 seconds.
    env: { ...process.env, WEED_MASTER_VOLUME_GROWTH_COPY_1: '1' },
    ready: () => client.send(new ListBucketsCommand()).then(Boolean),
  })
  const dispose = async (): Promise<void> => {
    client.destroy()
    await server[Symbol.asyncDispose]()
    for (const [at, part] of PARTS.entries())
      rmSync(`/tmp/seaweedfs-${part}-grpc-${ports[2 * at + 1]}.sock`, { force: true })
  }
  return { endpoint, client, [Symbol.asyncDispose]: dispose }
}

function serverArguments(directory: string, ports: readonly number[]): string[] {
  return [
    `-logdir=${directory}`,
    'server',
    `-dir=${directory}`,
    '-ip=127.0.0.1',
    '-ip.bind=127.0.0.1',
    ...PORT_FLAGS.map((flag, at) => `${flag}=${ports[at]}`),
    '-master.telemetry=false',
    '-master.peers=none',
    '-master.volumeSizeLimitMB=64',
    '-volume.max=50',
    '-volume.minFreeSpace=0',
    `-filer.localSocket=${directory}/filer.sock`,
    '-s3',
    `-s3.config=${directory}/s3.json`,
    `-s3.localSocket=${directory}/s3.sock`,
    '-s3.port.iceberg=0',
  ]
}
