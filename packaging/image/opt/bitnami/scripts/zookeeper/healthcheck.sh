#!/bin/bash
# zkServer.sh finds the client port in zoo.cfg, and needs no entry in the whitelist of four-letter commands.
exec timeout "${ZOO_HC_TIMEOUT:-5}" zkServer.sh status
