import { CONTROLLERS } from '../../src/manual/controller-procedures.ts'
import { testProcedures } from '../../src/manual/test-procedures.ts'

testProcedures(CONTROLLERS)
