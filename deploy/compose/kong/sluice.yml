# The only changes needed to run Sluice instead of Kong.
services:
  kong-migrations:
    image: sluice/controlplane:${DEMO_TAG:-latest}
  kong-migrations-up:
    image: sluice/controlplane:${DEMO_TAG:-latest}
  kong-cp:
    image: sluice/controlplane:${DEMO_TAG:-latest}
  kong-dp:
    image: sluice/dataplane:${DEMO_TAG:-latest}
