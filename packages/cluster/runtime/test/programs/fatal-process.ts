// A process that ends with a fatal error.
import { productionWorld } from '../../src/index.ts'

productionWorld().fatal('store-failed', new Error('gone'))
