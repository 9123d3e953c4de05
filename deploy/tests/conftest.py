import pytest
from manifests import chart, example, overlay

ENVOY_VARIANTS = {
    "chart-example": lambda: chart(example("helm file")),
    "chart-production": lambda: chart(example("helm production file")),
    "overlay-example": lambda: overlay(example("kustomize file")),
    "overlay-production": lambda: overlay(example("kustomize production file")),
    "overlay-other-namespace": lambda: overlay(example("second file")),
    "overlay-global-limits": lambda: overlay(
        "{resources: [../deploy/kustomize/local], components: [../deploy/envoy-global-limits]}"
    ),
}
VARIANTS = ENVOY_VARIANTS | {
    "chart-ipv6": lambda: chart("{ipv6: true, external: {enabled: true, sourceRanges: ['fd00::/8']}}"),
    "chart-serf": lambda: chart(example("serf setting")),
    "chart-without-envoy": lambda: chart(
        "{envoy: {enabled: false}, oneMachine: true, settings: {shutdown: {timeout: 90s}},"
        " external: {enabled: true, type: NodePort, sourceRanges: [10.0.0.0/8]}}"
    ),
}


@pytest.fixture(params=VARIANTS)
def manifests(request):
    return VARIANTS[request.param]()


@pytest.fixture(params=ENVOY_VARIANTS)
def with_envoy(request):
    return ENVOY_VARIANTS[request.param]()
