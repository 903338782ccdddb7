// The production classes under measurement. They are loaded from a checkout path, so that the benchmark can also
// measure another commit.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as Metadata from '@millrace/metadata'
import type * as Rpc from '@millrace/rpc'
import type { ControllerSession } from '../../../../packages/cluster/broker/src/controller-link/controller-session.ts'
import type { Membership } from '../../../../packages/cluster/broker/src/controller-link/membership.ts'
import type * as Controller from '../../../../packages/cluster/controller/src/index.ts'

export const THIS_CHECKOUT = join(import.meta.dirname, '../../../..')

export type Product = typeof Controller &
  typeof Metadata &
  typeof Rpc & { readonly ControllerSession: typeof ControllerSession; readonly Membership: typeof Membership }

const MODULES = [
  'controller/src/index.ts',
  'metadata/src/index.ts',
  'rpc/src/index.ts',
  'broker/src/controller-link/controller-session.ts',
  'broker/src/controller-link/membership.ts',
]

export async function loadProduct(checkout: string): Promise<Product> {
  const urls = MODULES.map((path) => pathToFileURL(join(checkout, 'packages/cluster', path)).href)
  return Object.assign({}, ...(await Promise.all(urls.map((url) => import(url))))) as Product
}
